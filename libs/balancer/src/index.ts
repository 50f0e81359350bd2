export * from './program.js';
export {
  buildRuleset,
  dnsServerPort,
  flowTableName,
  probePort,
  tableName,
  unansweredSetName,
} from './ruleset.js';
export type { ElementSet } from './element-set.js';
export type { Ruleset } from './ruleset.js';
export { buildIpv6Ruleset } from './ipv6-ruleset.js';
export { buildRelayRuleset, relayTable } from './relay-ruleset.js';
export { buildUnderlayRuleset, underlayTable } from './underlay-ruleset.js';
export { diffRulesets, isDelta, readGeneration, removalScript } from './script.js';
export { portKey, targetPortOf } from './translations.js';
