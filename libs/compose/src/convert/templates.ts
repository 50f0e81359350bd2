/** The cluster reads `{{ }}` in variables and in volumes' options as a template, but many programs have templates of their own. */

/** Returns a template that expands to the text. */
export const asTemplate = (text: string): string => text.replaceAll('{{', '{{"{{"}}');

/** Leaves the text a template only if it uses one of Swarm's placeholders. */
export function withoutForeignTemplates(text: string): string {
  const actions = text
    .split('{{')
    .slice(1)
    .map((part) => part.split('}}', 1)[0]!);
  return actions.some((action) =>
    /(?<![\w)])\.(Service|Node|Task)\.(ID|Name|Labels|Hostname|Platform|Slot)\b/.test(action),
  )
    ? text
    : asTemplate(text);
}
