/** The rules that follow from the labels' declarations. Pure. */
import {
  declaredLabels,
  guards,
  invalidArgument,
  isHook,
  serviceLabels,
  suggestion,
  type Label,
  type Objections,
  type RuleInput,
} from '#libs/model';

const known = declaredLabels.map(({ name }) => name);
/** Ignoring one of these would leave something unprotected that the user believes to be protected. */
const protections: readonly Label[] = [...guards.map(({ label }) => label), serviceLabels.ports.allow];

/** Other words that people use for these labels, to recognize a wrong name. */
const otherWords = new Map([
  [serviceLabels.http.auth.name, /auth|passw/],
  [serviceLabels.http.login.name, /login|sso|oidc/],
  [serviceLabels.http.allow.name, /allow|whitelist/],
]);

export function* ignoredLabelRule({ spec }: RuleInput): Objections {
  const labels = spec.Labels ?? {};
  for (const name of Object.keys(labels).filter((each) => !known.includes(each))) {
    const meant = protections.find((each) => !each.isSetOn(spec) && isMisspelt(name, each));
    if (meant !== undefined)
      yield invalidArgument(`unknown label ${name} would protect nothing. Rename it to ${meant.name}`);
    else if (/^enxame\./i.test(name))
      yield `unknown label ${name} is ignored${suggestion(name, known, { editsMax: 20 })}`;
  }
  for (const label of declaredLabels) {
    const { name, needs, isSetOn } = label;
    // A hook's containers have the labels of its service, which uses them.
    if (!isHook(spec) && !isSetOn(spec) && isSetOn(spec.TaskTemplate.ContainerSpec ?? {})) {
      const text = `label ${name} is ignored on containers. Set it on the service with --label, or with deploy.labels in a compose file`;
      yield protections.includes(label) ? invalidArgument(text) : text;
    }
    if (isSetOn(spec) && label.textIn(spec) !== 'off' && needs !== undefined && labels[needs] === undefined)
      yield `label ${name} has no effect without the label ${needs}`;
  }
}

function isMisspelt(written: string, { name }: Label): boolean {
  const text = written.trim().toLowerCase();
  if (text.startsWith('enxame.') && otherWords.get(name)?.test(text)) return true;
  return text === name || text.startsWith(`${name}.`) || suggestion(text, [name]) !== '';
}
