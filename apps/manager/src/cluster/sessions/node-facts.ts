/** Applies the messages in which a node updates its registration. Pure. */
import type { NodeObservation, NodeRegistration } from './node-states.js';
import type { AgentBody } from './session-stream.js';
import { decodeDescription, decodeMachineStop, decodeTls, text } from './wire.js';

export type NodeFact = Extract<
  AgentBody,
  { $case: 'tls' | 'startFault' | 'described' | 'linkKey' | 'stopping' }
>;

export function noteFact(observation: NodeObservation, fact: NodeFact): void {
  const register = (fields: Partial<NodeRegistration>): void => {
    observation.registration = { ...observation.registration, ...fields };
  };
  switch (fact.$case) {
    case 'tls': {
      const tls = decodeTls(fact.tls);
      if (tls) register({ tls });
      return;
    }
    case 'startFault': {
      const reason = text(fact.startFault.reason);
      if (reason === '') delete observation.startFault;
      else observation.startFault = reason;
      return;
    }
    case 'described':
      return register({ description: decodeDescription(fact.described.description) });
    case 'linkKey':
      return register(fact.linkKey);
    case 'stopping':
      return register({
        stopping: fact.stopping.reason ? decodeMachineStop(fact.stopping.reason) : undefined,
      });
  }
}
