/** The rules that follow from the labels' declarations. Pure. */
import {
  declaredLabels,
  EnxameError,
  features,
  isHook,
  labelGroups,
  managersWithout,
  suggestion,
  type Objections,
  type RuleInput,
} from '#libs/model';

const known = declaredLabels.map(({ name }) => name);

/** An older leader would ignore a label that it does not know. */
export function* labelFeatureRule({ view, spec, before }: RuleInput): Objections {
  for (const group of labelGroups) {
    for (const { name, isSetOn, feature = group.feature } of Object.values(group.labels)) {
      if (feature === undefined || !isSetOn(spec) || isSetOn(before?.spec ?? {})) continue;
      const [behind] = managersWithout(view, feature);
      if (behind === undefined) continue;
      yield new EnxameError(
        'failed-precondition',
        `label ${name} needs Enxame ${features[feature]} or newer on every manager, and manager ${behind.description.hostname} does not support it yet. Run "enxame upgrade" first`,
      );
    }
  }
}

export function* ignoredLabelRule({ spec }: RuleInput): Objections {
  const labels = spec.Labels ?? {};
  for (const name of Object.keys(labels))
    if (/^enxame\./i.test(name) && !known.includes(name))
      yield `unknown label ${name} is ignored${suggestion(name, known, { editsMax: 20 })}`;
  for (const { name, needs, isSetOn } of declaredLabels) {
    // A hook's containers have the labels of its service, which uses them.
    if (!isHook(spec) && !isSetOn(spec) && isSetOn(spec.TaskTemplate.ContainerSpec ?? {}))
      yield `label ${name} is ignored on containers. Set it on the service with --label, or with deploy.labels in a compose file`;
    if (isSetOn(spec) && needs !== undefined && labels[needs] === undefined)
      yield `label ${name} has no effect without the label ${needs}`;
  }
}
