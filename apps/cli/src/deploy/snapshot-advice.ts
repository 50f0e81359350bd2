/** The plan's lines that announce a snapshot and what it leaves out, or explain why the user should take one or cannot. */
import { mayChange, type Plan, type ServicePlan } from '#libs/compose';
import { isJob, settingsOf } from '#libs/model';

const takesSnapshot = (
  services: Plan['services'],
  asked: boolean | undefined,
  hasChanges: boolean,
): boolean => asked ?? (hasChanges && services.some(({ spec }) => settingsOf(spec).volumes.takesSnapshot));

const isWrittenBy = ({ spec }: ServicePlan, volume: string): boolean =>
  (spec.TaskTemplate.ContainerSpec?.Mounts ?? []).some(
    ({ Source, ReadOnly }) => !ReadOnly && Source === volume,
  );

/** Refuses a snapshot that would miss files: the cluster knows only the volumes that a service has used. */
export function snapshotRefusal(
  { services, data }: Pick<Plan, 'services' | 'data'>,
  asked: boolean | undefined,
  hasChanges: boolean,
): string | undefined {
  const missed = data.filter(
    ({ kind, state, isPerNode, name }) =>
      kind === 'volume' &&
      state === 'found' &&
      !isPerNode &&
      services.some((each) => isWrittenBy(each, name)),
  );
  if (missed.length === 0 || !takesSnapshot(services, asked, hasChanges)) return undefined;
  return [
    `cannot take a snapshot of ${missed.map(({ name }) => name).join(', ')}: no service has used the files there yet. Nothing was changed. Deploy with --no-snapshot, or first name the node that has the data:`,
    ...missed.map(
      ({ name, nodes }) => `  enxame volume use ${name} --on ${nodes.length === 1 ? nodes[0] : 'NODE'}`,
    ),
  ].join('\n');
}

/** `asked` is the command line's choice. If it is undefined, the labels decide. */
export function snapshotAdvice(
  { services, data }: Pick<Plan, 'services' | 'data'>,
  asked: boolean | undefined,
  hasChanges: boolean,
): string[] {
  const volumes = data.filter(
    ({ kind, state, isPerNode }) => kind === 'volume' && state === 'kept' && !isPerNode,
  );
  if (asked === false) return [];
  const left = data
    .filter(
      ({ kind, state, isPerNode }) =>
        (state !== 'new' || kind === 'host-path') && (kind !== 'volume' || isPerNode),
    )
    .map(({ name }) => name);
  if (takesSnapshot(services, asked, hasChanges))
    return [
      ...(volumes.length > 0 ? ['A snapshot of the pinned volumes is taken first.'] : []),
      ...(left.length > 0
        ? [`A snapshot covers only pinned volumes, and leaves out ${left.join(', ')}.`]
        : []),
    ];
  if (volumes.length === 0) return [];
  const writes = (each: ServicePlan): boolean => volumes.some(({ name }) => isWrittenBy(each, name));
  const [reason] = services.flatMap((each) => {
    const { needsBuild, keepsImage, spec, differences, service } = each;
    if (settingsOf(spec).preview.isScrub) return [];
    if (isJob(spec))
      return mayChange(each) && settingsOf(spec).cron.schedule === undefined
        ? `Job ${service.key} will run`
        : [];
    const hasNewImage = needsBuild || (!keepsImage && differences.some(({ field }) => field === 'image'));
    return hasNewImage && writes(each) ? `Service ${service.key} gets another image` : [];
  });
  return reason === undefined
    ? []
    : [`${reason}, and may change the data. With --snapshot, an undo can bring the data back too.`];
}
