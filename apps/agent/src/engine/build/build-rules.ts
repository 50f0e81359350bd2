/** Where BuildKit does what a Dockerfile says otherwise than the classic builder. Each has the rules of its client. */
export interface BuildRules {
  /** ARG counts over an ENV that came before it, and is known in stages that go on from its own. TARGETSTAGE is known. */
  argsFollowTheFile: boolean;
  /** `--cache-from`: steps that are no part of those images do not count. */
  cacheFromAlone: boolean;
  /** COPY and ADD: a pattern may fit nothing, `..` stops at the context's top, several files may have one name in turn. */
  copiesFreely: boolean;
  /** `FROM scratch` by itself is an image. */
  emptyIsAnImage: boolean;
  /** CMD and ENTRYPOINT without anything: an empty line for the shell, not a command taken back. */
  emptyIsALine: boolean;
  /** `RUN []` runs the image's own command. */
  emptyRunIsTheImages: boolean;
  /** `--chown=USER` without a group: that of the user's line in /etc/passwd, not the one of the same name. */
  groupOfUser: boolean;
  /** Images and files may be made for other systems than Linux. */
  knowsSystems: boolean;
  /** A base without a platform is one for this node, whatever its name leads to here, and names stay where they are. */
  basesFitTheNode: boolean;
  /** `--build-arg SOURCE_DATE_EPOCH` is the time of what is made. */
  knowsEpoch: boolean;
  /** RUN: a here-document that begins with `#!` is a program of its own. */
  scriptsRunThemselves: boolean;
  /** Stages that the target does not need are not built. */
  skipsUnusedStages: boolean;
  /** `--chown` with a user or group that the image does not know gives to root instead of failing. */
  strangersAreRoot: boolean;
  /** RUN finds volumes mounted where VOLUME says: what it writes there is lost, and none can be a file. */
  mountsVolumes: boolean;
  /** A folder that WORKDIR makes belongs to USER. */
  workdirOfUser: boolean;
}

export const classicRules: BuildRules = {
  argsFollowTheFile: false,
  cacheFromAlone: true,
  copiesFreely: false,
  emptyIsAnImage: false,
  emptyIsALine: false,
  emptyRunIsTheImages: true,
  groupOfUser: false,
  knowsSystems: false,
  basesFitTheNode: false,
  knowsEpoch: false,
  scriptsRunThemselves: false,
  skipsUnusedStages: false,
  strangersAreRoot: false,
  mountsVolumes: true,
  workdirOfUser: false,
};

export const buildkitRules: BuildRules = {
  argsFollowTheFile: true,
  cacheFromAlone: false,
  copiesFreely: true,
  emptyIsAnImage: true,
  emptyIsALine: true,
  emptyRunIsTheImages: false,
  groupOfUser: true,
  knowsSystems: true,
  basesFitTheNode: true,
  knowsEpoch: true,
  scriptsRunThemselves: true,
  skipsUnusedStages: true,
  strangersAreRoot: true,
  mountsVolumes: false,
  workdirOfUser: true,
};
