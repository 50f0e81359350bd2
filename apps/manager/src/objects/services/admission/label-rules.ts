/** The rules that follow from the labels' declarations. Pure. */
import { declaredLabels, isHook, suggestion, type Objections, type RuleInput } from '#libs/model';

const known = declaredLabels.map(({ name }) => name);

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
