/** Warns of a change that a node will miss, although clients may still enter through it. Pure. */
import { hasRoute } from '#libs/compose/changes';
import { heartbeatFailure, isWanted, type Node, type RuleInput } from '#libs/model';

/**
 * Leaves out a node that announced its shutdown, which forwards nothing any more, and a drained one, which the user
 * knows about.
 */
const isAbsent = ({ spec, status }: Readonly<Node>): boolean =>
  spec.Availability !== 'drain' &&
  (status.state === 'disconnected' || (status.state === 'down' && status.message === heartbeatFailure));

export function* absentNodeRule({ view, before }: RuleInput): Generator<string> {
  if (before === undefined) return;
  const { spec, id } = before;
  const isPublished = spec.EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode !== 'host');
  if (!isPublished && !hasRoute(spec)) return;
  const names = [...view.nodes.all()]
    .filter((node) => isAbsent(node) && (isPublished || node.description.gateway !== undefined))
    .map(({ description }) => description.hostname);
  if (names.length > 0 && view.tasksOfService(id).some(isWanted))
    yield `${names.join(', ')} will not learn of this change while not connected. Requests to ${spec.Name} that still enter there fail once its present tasks have stopped, after a minute at most. Restart Enxame there first, or send the traffic elsewhere`;
}
