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
  /** If undefined, only images whose sources have changed are built. */
  build?: boolean;
  bindsAsVolumes: boolean;
  copyData?: boolean;
  resolveImage: 'always' | 'changed' | 'never';
  withRegistryAuth: boolean;
  detach: boolean;
  onFailure: 'stop' | 'rollback';
  allowErrors?: boolean;
  allowCommands?: boolean;
  /** If undefined, the label `enxame.snapshot` decides. */
  snapshot?: boolean;
  message?: string;
  preview?: string;
  /** Seconds. */
  expires?: number;
  /** Seconds. */
  timeout?: number;
}
