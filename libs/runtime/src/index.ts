export * from './contract.js';
export type * from './options.js';
export { createContainerRuntime } from './container-runtime.js';
export type { ManagedPlugin } from './plugins/managed-plugins.js';
export type { PluginScope } from './plugins/network-plugins.js';
export { NodePlugins } from './plugins/node-plugins.js';
export { createVolumeStore, type VolumeStore } from './volumes/volume-store.js';
export { isUnderMountPoint, whyNoVolumesDisk } from './volumes/volumes-disk.js';
export type { LocalVolume } from './volumes/volume-options.js';
export { joinBackupCgroup } from './cgroup/backup-cgroup.js';
export { BuildCgroup } from './cgroup/build-cgroup.js';
export { hasMemoryController, memoryControllerAdvice } from './cgroup/memory-controller.js';
export type { BlockCount } from './cgroup/usage.js';
export {
  containsPath,
  mountedPaths,
  mountsBelow,
  originOf,
  readMounts,
  requireAnswers,
} from './volumes/mounted-paths.js';
export { folderSize } from './files/folder-size.js';
export { signalNumber } from './plan/signals.js';
export { externalRuntimes, nameRuntimes } from './external-runtimes.js';
export { StartFailure } from './start-failure.js';
export {
  checkedRange,
  idInContainer,
  idOnNode,
  subordinateIds,
  type UserNamespace,
} from './sandbox/user-namespace.js';
export type { IdMapping, OwnUsers } from './sandbox/own-users.js';
export { hasAppArmor } from './sandbox/app-armor.js';
export { checkCapabilities } from './sandbox/capabilities.js';
export { maskedPaths, readOnlyPaths } from './sandbox/default-sandbox.js';
export { needsVolume, reachesAny, requireVolumesHere, volumesReachedBy } from './volumes/bound-volumes.js';
export { probeMount } from './volumes/volume-mounts.js';
export { sameOrConflict, volumeSource } from './volumes/volume-options.js';
export { containerHealthOf } from './health/container-health.js';
export { userIn } from './container/launch-inputs.js';
export { sealedAtMs, setSealed } from './volumes/seals.js';
export {
  deviceDirectories,
  deviceUnitsOf,
  nameDeviceDirectories,
  readNodeDevices,
} from './devices/device-files.js';
export { requestedDevices } from './devices/device-requests.js';
