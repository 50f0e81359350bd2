export { type Applied, applyTransaction, type Outcome } from './apply.js';
export {
  createClusterStore,
  type ReplicatedLog,
  type ReplicatedStore,
} from './cluster-store.js';
export { decodeEntry, encodeChanges, encodeEntry } from './entry.js';
export { StoreMachine } from './machine.js';
export { decodeSnapshot, encodeSnapshot } from './snapshot.js';
export { StoreState } from './state.js';
export { applyChanges, type PlainObjects, previewChanges, viewOf, withChanges } from './view.js';
