/** Applies the features' rules to a service. Pure. */
import { isEnxameError, type ClusterView, type RuleInput, type Service, type ServiceSpec } from '#libs/model';
import { routeWarnings } from '../gateway/route-warnings.js';
import { claimRules, specRules } from './admission/rules.js';

const objectionsTo = (input: RuleInput) => [...specRules, ...claimRules].flatMap((rule) => [...rule(input)]);

export function checkLabels(view: ClusterView, spec: ServiceSpec, before?: Readonly<Service>): void {
  const refusal = objectionsTo({ view, spec, before }).find(isEnxameError);
  if (refusal !== undefined) throw refusal;
}

export function labelWarnings(view: ClusterView, spec: ServiceSpec): string[] {
  return [
    ...objectionsTo({ view, spec }).filter((each) => typeof each === 'string'),
    ...routeWarnings(spec, view),
  ];
}
