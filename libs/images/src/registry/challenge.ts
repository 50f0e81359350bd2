/** Parses `WWW-Authenticate` (RFC 9110, 11.6.1) as registries and their proxies actually write it. */

export interface Challenge {
  /** In lower case. */
  scheme: string;
  /** The names are in lower case. */
  parameters: Readonly<Record<string, string>>;
}

const headerLengthMax = 64 * 1024;

/** Accepts multiple headers, multiple challenges per header, quoted and unquoted values, and schemes in any case. */
export function parseChallenges(header: string | string[] | undefined): Challenge[] {
  return [header ?? []].flat().flatMap((text) => parseOne(text.slice(0, headerLengthMax)));
}

function parseOne(text: string): Challenge[] {
  const found: { scheme: string; parameters: Record<string, string> }[] = [];
  const word = /[\s,]*([\w!#$%&'*+.^`|~-]+)(\s*=\s*(?:"((?:[^"\\]|\\.)*)"?|([^,"\s]*)))?/y;
  for (let match = word.exec(text); match !== null; match = word.exec(text)) {
    const [, name = '', assigned, quoted, plain] = match;
    const current = found.at(-1);
    if (assigned === undefined) found.push({ scheme: name.toLowerCase(), parameters: Object.create(null) });
    else if (current)
      current.parameters[name.toLowerCase()] = quoted?.replace(/\\(.)/gs, '$1') ?? plain ?? '';
  }
  return found;
}

/** Prefers Bearer to Basic, like Docker. Other schemes (Negotiate, NTLM) are not supported. */
export function chooseChallenge(challenges: readonly Challenge[]): Challenge | undefined {
  return (
    challenges.find(({ scheme, parameters }) => scheme === 'bearer' && parameters['realm']) ??
    challenges.find(({ scheme }) => scheme === 'basic')
  );
}
