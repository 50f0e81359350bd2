/** A service's variables, as its program must get them. */
import { isUtf8 } from 'node:buffer';
import type { Field } from './field.js';
import type { Resources } from './resources.js';
import { asTemplate, withoutForeignTemplates } from './templates.js';

/** Returns `NAME=value` with a `secret://KEY` resolved, and with the templates that the cluster would expand escaped. */
export function environmentOf(variables: Field, resources: Resources): string[] {
  return variables.children().map((variable) => {
    const secret = secretIn(variable, resources);
    if (secret === undefined) return withoutForeignTemplates(variable.assignment());
    resources.secretValues.add(asTemplate(secret));
    return `${variable.key}=${asTemplate(secret)}`;
  });
}

/** For a hook that runs in the container. Its variables are no templates. */
export function hookEnvironmentOf(variables: Field, resources: Resources): string[] {
  return variables
    .children()
    .filter(({ isSet }) => isSet)
    .map((variable) => {
      const secret = secretIn(variable, resources);
      return secret === undefined ? variable.assignment() : `${variable.key}=${secret}`;
    });
}

function secretIn(variable: Field, resources: Resources): string | undefined {
  const [, key] = /^secret:\/\/([\w.-]+)$/.exec(variable.text() ?? '') ?? [];
  const content = key === undefined ? undefined : resources.secretContent(key, variable);
  if (content === undefined) return undefined;
  if (!isUtf8(content) || content.includes(0))
    variable.fail(`secret ${key} is not text, so it cannot be a variable. Mount it with "secrets"`);
  return Buffer.from(content).toString();
}
