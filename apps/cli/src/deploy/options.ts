/** The options of `enxame deploy`; `commands/deploy.ts` describes them. */
export interface DeployOptions {
  file?: string[];
  projectName?: string;
  projectDirectory?: string;
  envFile?: string[];
  profile?: string[];
  dryRun: boolean;
  json: boolean;
  yes: boolean;
  prune: boolean;
  /** Absent: build what has changed. */
  build?: boolean;
  bindsAsVolumes: boolean;
  copyData?: boolean;
  resolveImage: 'always' | 'changed' | 'never';
  withRegistryAuth: boolean;
  detach: boolean;
  onFailure: 'stop' | 'rollback';
  message?: string;
  /** Seconds. */
  timeout?: number;
}
