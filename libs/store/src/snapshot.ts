/**
 * The snapshot format: one line of JSON for the header, then one per object, with tables, ids and keys in a fixed
 * order. Two members at the same index write the same bytes.
 */
import { EnxameError, type TableName, type Tables } from '#libs/model';
import { CanonicalWriter } from './canonical-json.js';
import { freezeDeep } from './freeze.js';
import { StateLoader } from './state-loader.js';
import type { StoreState } from './state.js';

const snapshotFormat = 1;
const chunkBytes = 64 * 1024;

/** Chunks are produced lazily, so that a large store does not stall the event loop. */
export function* encodeSnapshot(state: StoreState): Generator<Buffer> {
  const writer = new CanonicalWriter();
  writer.line({ format: snapshotFormat, index: state.index });
  for (const table of state.tableNames()) {
    for (const object of state.table(table).all()) {
      writer.line({ table, object });
      if (writer.length >= chunkBytes) yield writer.take();
    }
  }
  yield writer.take();
}

export function decodeSnapshot(chunks: Iterable<Uint8Array>): StoreState {
  const steps = decodeInSteps(chunks);
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  return step.value;
}

/** Decodes one chunk per step, and then builds the state's maps, one per step. */
export function* decodeInSteps(chunks: Iterable<Uint8Array>): Generator<void, StoreState> {
  const loader = new StateLoader();
  let index: number | undefined;
  for (const chunk of chunks) {
    index = loadChunk(loader, chunk, index);
    yield;
  }
  if (index === undefined)
    throw new EnxameError('data-damaged', 'the snapshot of the cluster state is empty');
  return yield* loader.finish(index);
}

/**
 * Loads one chunk, which must end with a complete line. `known` is the snapshot's index, or undefined before the header
 * has been read. Returns the index.
 */
function loadChunk(loader: StateLoader, chunk: Uint8Array, known: number | undefined): number | undefined {
  let index = known;
  const text = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength).toString('utf8');
  for (const line of text.split('\n')) {
    if (line === '') continue;
    const record = JSON.parse(line) as {
      format?: number;
      index?: number;
      table?: TableName;
      object?: unknown;
    };
    if (index === undefined) {
      if (record.format !== snapshotFormat || record.index === undefined) {
        throw new EnxameError(
          'data-damaged',
          `the snapshot of the cluster state has an unsupported format (expected version ${snapshotFormat})`,
        );
      }
      index = record.index;
    } else if (typeof record.table === 'string') {
      loader.add(record.table, freezeDeep(record.object as Tables[TableName]));
    } else {
      throw new EnxameError('data-damaged', 'the snapshot of the cluster state has a row with no table name');
    }
  }
  return index;
}
