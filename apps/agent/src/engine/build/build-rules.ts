/**
 * The ways in which BuildKit and the classic builder interpret a Dockerfile differently. A build follows the rules that
 * its client expects.
 */
export interface BuildRules {
  /** An ARG overrides an earlier ENV, a stage inherits the ARGs of its base stage, and TARGETSTAGE is defined. */
  argsFollowTheFile: boolean;
  /** With `--cache-from`, a locally cached step is used only if it is part of one of those images. */
  cacheFromAlone: boolean;
  /**
   * In COPY and ADD, a pattern may match nothing, `..` stops at the root of the context, and several files may be
   * copied to one name in turn.
   */
  copiesFreely: boolean;
  /** A stage with nothing but `FROM scratch` produces an image. */
  emptyIsAnImage: boolean;
  /** An empty CMD or ENTRYPOINT passes an empty line to the shell instead of clearing the command. */
  emptyIsALine: boolean;
  /** `RUN []` runs the image's own command. */
  emptyRunIsTheImages: boolean;
  /**
   * `--chown=USER` without a group uses the user's primary group from /etc/passwd, not the group with the same name.
   */
  groupOfUser: boolean;
  /** Images and files may be built for operating systems other than Linux. */
  knowsSystems: boolean;
  /**
   * A base image without a platform must match this node's platform, whichever image its tag refers to locally. Pulling
   * a base for a different platform does not move the tag.
   */
  basesFitTheNode: boolean;
  /** `--build-arg SOURCE_DATE_EPOCH` sets the timestamps of the build's results. */
  knowsEpoch: boolean;
  /** In RUN, a here-document that begins with `#!` is executed as a script. */
  scriptsRunThemselves: boolean;
  /** Stages that the target does not need are not built. */
  skipsUnusedStages: boolean;
  /** `--chown` with a user or group that is not in the image uses root instead of failing. */
  strangersAreRoot: boolean;
  /**
   * RUN has volumes mounted at the VOLUME paths. Anything written there is lost, and none of those paths can be a file.
   */
  mountsVolumes: boolean;
  /** A directory that WORKDIR creates is owned by USER. */
  workdirOfUser: boolean;
}

const rulesOf = (isBuildkit: boolean): BuildRules => ({
  argsFollowTheFile: isBuildkit,
  cacheFromAlone: !isBuildkit,
  copiesFreely: isBuildkit,
  emptyIsAnImage: isBuildkit,
  emptyIsALine: isBuildkit,
  emptyRunIsTheImages: !isBuildkit,
  groupOfUser: isBuildkit,
  knowsSystems: isBuildkit,
  basesFitTheNode: isBuildkit,
  knowsEpoch: isBuildkit,
  scriptsRunThemselves: isBuildkit,
  skipsUnusedStages: isBuildkit,
  strangersAreRoot: isBuildkit,
  mountsVolumes: !isBuildkit,
  workdirOfUser: isBuildkit,
});

export const classicRules = rulesOf(false);
export const buildkitRules = rulesOf(true);
