/** Every feature's service labels, in the order of `docs/labels.md`. */
import { gatewayLabels } from '#libs/gateway';
import { stackLabels, type LabelGroup } from '#libs/model';
import { cronLabels, dependencyLabels, rolloutLabels, volumeLabels } from '#libs/orchestrator';
import { placementLabels } from '#libs/scheduler';
import { autoscalingLabels } from '../autoscaling/label-rules.js';
import { certificateLabels } from '../certificates/own-certificate.js';
import { routeWarnings } from '../gateway/route-warnings.js';

export const labelGroups: readonly LabelGroup[] = [
  { ...gatewayLabels, warnings: routeWarnings },
  certificateLabels,
  rolloutLabels,
  autoscalingLabels,
  dependencyLabels,
  cronLabels,
  placementLabels,
  volumeLabels,
  stackLabels,
];
