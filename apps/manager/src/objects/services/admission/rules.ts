/**
 * The admission rules that features add for services. A refusal becomes a warning if the stored spec has the same
 * fault, or if the update only scales, restarts or resubmits the service. So a new rule never locks anybody out of a
 * service that already runs. The two rules against a second writer are exceptions: they also refuse scaling.
 */
import { labelErrors, type ServiceRule } from '#libs/model';
import { cronRule, dependencyRule, rolloutRule, scaleRule, volumeRule } from '#libs/orchestrator';
import { placementLabelRule } from '#libs/scheduler';
import { groupRule } from '../../../data/standbys/group-rules.js';
import { failoverRule, sharedStandbyRule, standbyRule } from '../../../data/standbys/standby-rule.js';
import { backupRule } from '../../../data/volume-backups/backup-rule.js';
import { scaleRouteRule } from '../../../scheduling/autoscaling/label-rules.js';
import { certificateRule } from '../../../traffic/certificates/own-certificate.js';
import { checkRule } from '../../../traffic/check-request.js';
import { siteRule } from '../../../traffic/gateway/site-rules.js';
import { passwordRule } from '../../secrets-and-configs/password-file.js';
import {
  lingeringWriterRule,
  overlappingRunsRule,
  repairRule,
  secondReplicaRule,
} from '../exclusive-volumes.js';
import { constraintRule } from '../service-rules.js';
import { absentNodeRule } from './absent-node-rule.js';
import { deploymentClaimRule, heldClaimRule } from './held-claims.js';
import { ignoredLabelRule } from './label-rules.js';
import { lastReplicaRule } from './last-replica-rule.js';
import { ambiguousNameRule } from './name-rule.js';
import { privatePortRule } from './port-rule.js';
import { guardRule } from './guard-rules.js';

/** Rules about a single service and the features that it combines. These never reject a rollback. */
export const specRules: readonly ServiceRule[] = [
  ({ spec }) => labelErrors(spec),
  constraintRule,
  ignoredLabelRule,
  guardRule,
  privatePortRule,
  siteRule,
  checkRule,
  certificateRule,
  passwordRule,
  rolloutRule,
  scaleRule,
  scaleRouteRule,
  cronRule,
  backupRule,
  standbyRule,
  sharedStandbyRule,
  failoverRule,
  groupRule,
  placementLabelRule,
  ambiguousNameRule,
  absentNodeRule,
  lastReplicaRule,
  secondReplicaRule,
  overlappingRunsRule,
];

/**
 * Rules about shared resources, such as ports, host names and volumes. These also reject a rollback, because the
 * cluster may have changed since the spec was stored.
 */
export const claimRules: readonly ServiceRule[] = [
  heldClaimRule,
  deploymentClaimRule,
  dependencyRule,
  volumeRule,
  lingeringWriterRule,
  repairRule,
];
