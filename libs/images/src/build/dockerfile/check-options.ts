/** Check options from a Dockerfile or a client, such as `skip=RuleA,RuleB;error=true`. */

export interface CheckOptions {
  isSkipped(rule: string): boolean;
  isError: boolean;
}

/** Returns the value of the `# check=...` directive at the top of the file. */
export function checkDirectiveIn(text: string): string {
  return /^(?:#\s*(?:syntax|escape)\s*=.*\r?\n)*#\s*check\s*=\s*(.*)/i.exec(text)?.[1] ?? '';
}

export function readCheckOptions(text: string): CheckOptions {
  const fields = new Map(
    text.split(';').map((field) => {
      const [name = '', ...rest] = field.trim().split('=');
      return [name.toLowerCase(), rest.join('=')] as const;
    }),
  );
  const skipped = new Set((fields.get('skip') ?? '').split(',').map((rule) => rule.trim().toLowerCase()));
  return {
    isSkipped: (rule) => skipped.has('all') || skipped.has(rule.toLowerCase()),
    isError: fields.get('error')?.toLowerCase() === 'true',
  };
}
