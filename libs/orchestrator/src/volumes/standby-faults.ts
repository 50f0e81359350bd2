/** What is wrong with a standby. The faults are separate, and each stays until the check that can find it has passed. Pure. */
import {
  isBroken,
  releasedFaultIn,
  type DiskProblem,
  type ErrorCode,
  type Fault,
  type Service,
  type VolumeLoss,
} from '#libs/model';

/** `error` is only shown. */
interface Noted {
  atMs: number;
  error: string;
}

/** In the order in which they are shown. */
export interface StandbyFaults {
  /** The home has lost a volume. Cleared when it has that volume again. */
  loss?: (Noted & VolumeLoss) | undefined;
  /** The copy's files have changed. Cleared by a round, or by a check of the copy. */
  damage?: Noted | undefined;
  /** The standby's disk takes no changes. `startsNothing`: not even a test container starts there. Cleared by a round. */
  disk?: (Noted & { problem: DiskProblem; startsNothing?: boolean | undefined }) | undefined;
  /** The standby's node does not answer, or cannot connect to the home. Cleared by a round. */
  link?: Noted | undefined;
  /** The home cannot read its files. Cleared by a round. */
  homeDisk?: (Noted & { problem: DiskProblem }) | undefined;
  /** No node can hold the standby. Cleared when one is found. */
  place?: Noted | undefined;
  /** The last attempt failed for any other reason. The next attempt clears it. */
  attempt?: (Noted & { isPauseLimit?: boolean }) | undefined;
  /** The services could not start on the standby's node. Cleared by a check of that node. */
  obstacle?: (Noted & Obstacle) | undefined;
}

export interface Obstacle {
  error: string;
  /** It concerns only services that do not hold up a failover. */
  sparesMainServices?: boolean | undefined;
}

export interface MissingImage {
  /** Absent if that is not known. */
  image?: string;
  error: string;
}

/** The part of a standby's row that has its faults. */
export interface FaultFields {
  /** Read both with the functions below. */
  faults?: StandbyFaults | undefined;
  missingImages?: MissingImage[] | undefined;
  /** What the previous release stores instead of those two. */
  failure?:
    | { atMs: number; error: string; code?: ErrorCode; isFull?: true; startsNothing?: true }
    | undefined;
  imageError?: string | undefined;
}

const none: StandbyFaults = {};

export function standbyFaultsOf({ faults = none, failure }: FaultFields): StandbyFaults {
  if (failure === undefined) return faults;
  const { atMs, error, code, isFull, startsNothing } = failure;
  const fault = releasedFaultIn(error);
  if (!isFull)
    return { ...faults, ...fileFault({ atMs, error, code, fault, isOfHome: fault?.kind === 'disk' }) };
  const problem = fault?.kind === 'disk' ? fault.problem : 'full';
  return { ...faults, disk: { atMs, error, problem, startsNothing } };
}

/** Finds the place of a job's failure among the faults. `isOfHome`: the home has reported it, or has not answered. */
export function fileFault({
  fault,
  code,
  isOfHome,
  ...noted
}: Noted & { fault: Fault | undefined; code: ErrorCode | undefined; isOfHome: boolean }): StandbyFaults {
  if (fault?.kind === 'volume-lost') return { loss: { ...noted, ...fault.loss } };
  if (fault?.kind === 'copy-damaged') return { damage: noted };
  if (fault?.kind === 'obstacle')
    return { obstacle: { ...noted, sparesMainServices: fault.sparesMainServices } };
  const problem = fault?.kind === 'disk' ? fault.problem : fault?.kind === 'source' ? fault.disk : undefined;
  // A home's troubles must not count against the standby, which is then needed.
  if (isOfHome || fault?.kind === 'source') {
    if (problem && isBroken(problem)) return { homeDisk: { ...noted, problem } };
  } else if (fault?.kind === 'unreachable') return { link: noted };
  else if (problem) return { disk: { ...noted, problem } };
  return { attempt: { ...noted, ...(code === 'deadline-exceeded' && { isPauseLimit: true }) } };
}

/** What a committed round has disproved. */
export const clearedByRound: StandbyFaults = {
  loss: undefined,
  damage: undefined,
  disk: undefined,
  link: undefined,
  homeDisk: undefined,
  attempt: undefined,
};

export function worstFaultOf(row: FaultFields | undefined): Noted | undefined {
  const { loss, damage, disk, link, homeDisk, place, attempt, obstacle } = row ? standbyFaultsOf(row) : none;
  return loss ?? damage ?? disk ?? link ?? homeDisk ?? place ?? attempt ?? obstacle;
}

/** When a fault was last found. Undefined if there is none. */
export function failedAtMsOf(row: FaultFields): number | undefined {
  const times = Object.values(standbyFaultsOf(row)).flatMap((fault: Noted | undefined) => fault?.atMs ?? []);
  return times.length === 0 ? undefined : Math.max(...times);
}

export const isCopyDamaged = (row: FaultFields): boolean => standbyFaultsOf(row).damage !== undefined;

/** The obstacle that would keep even a failover from working. */
export function mainObstacleOf(row: FaultFields): Obstacle | undefined {
  const { obstacle } = standbyFaultsOf(row);
  return obstacle?.sparesMainServices ? undefined : obstacle;
}

export const imageOf = ({ spec }: Readonly<Service>): string => spec.TaskTemplate.ContainerSpec?.Image ?? '';

export const imageFaultsOf = ({ missingImages = [], imageError }: FaultFields): MissingImage[] =>
  imageError === undefined ? missingImages : [{ error: imageError }];

/** Only images that the services use now count, because no pull corrects the record while the home is down. */
export function missingImagesOf(
  row: FaultFields,
  services: readonly Readonly<Service>[],
): { what: string; error: string }[] {
  return imageFaultsOf(row)
    .filter(({ image }) => image === undefined || services.some((service) => imageOf(service) === image))
    .map(({ image, error }) => ({ what: image ? `image ${image.split('@')[0]}` : 'an image', error }));
}
