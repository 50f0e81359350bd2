/** Checks the address of a new destination. No error repeats the URL, which is a secret. Pure. */
import { invalidArgument } from '#libs/model';
import type { Destination } from './alert-tables.js';
import type { AddAlertDestinationDto } from './alerts.dto.js';

const mailAddress = /^[^\s\p{Cc}@<>(),;:"\\]+@[^\s\p{Cc}@<>(),;:"\\]+$/u;

export function parseAddress({
  kind,
  url: text,
  to,
  from,
  stacks,
  afterSeconds,
}: AddAlertDestinationDto): Pick<Destination, 'url' | 'mail'> {
  const url = parseUrl(text.trim(), kind === 'email' ? 'smtp' : 'http');
  if (kind === 'heartbeat' && (stacks ?? afterSeconds) !== undefined)
    throw invalidArgument('a heartbeat carries no alerts, so it takes neither stacks nor a delay');
  if (kind === 'ntfy' && url.pathname === '/')
    throw invalidArgument('invalid URL: it must end with the topic, as in https://ntfy.sh/TOPIC');
  if (
    kind === 'telegram' &&
    !(/\/bot\d+:[\w-]+\/sendMessage$/.test(url.pathname) && url.searchParams.get('chat_id'))
  )
    throw invalidArgument(
      'invalid URL: it must have the form https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID',
    );
  if (kind !== 'email') {
    if ((to ?? from) !== undefined) throw invalidArgument('only mail has a sender and a recipient');
    return { url: url.href };
  }
  const login = decodeURIComponent(url.username);
  const recipient = to?.trim() ?? '';
  // The sender defaults to the login, because most providers accept only the account's own address.
  const mail = { to: recipient, from: from?.trim() ?? (mailAddress.test(login) ? login : recipient) };
  for (const address of [mail.to, mail.from])
    if (!mailAddress.test(address))
      throw invalidArgument(
        `invalid mail address ${JSON.stringify(address)}: give one address, such as ops@example.com`,
      );
  return { url: url.href, mail };
}

/**
 * Warns about a Teams URL that was added as another kind. A Teams workflow accepts any format, and then fails silently.
 */
export function formatWarnings({ kind, url }: Pick<Destination, 'kind' | 'url'>): string[] {
  const isWorkflow = /\.(logic\.azure|api\.powerplatform|webhook\.office)\.com$/.test(new URL(url).hostname);
  return isWorkflow && kind !== 'teams'
    ? ['if this URL leads to Microsoft Teams, it posts nothing unless you add it as a Teams destination']
    : [];
}

function parseUrl(text: string, scheme: 'http' | 'smtp'): URL {
  if (!new RegExp(`^${scheme}s?://[^/]`, 'i').test(text))
    throw invalidArgument(`invalid URL: it must start with ${scheme}:// or ${scheme}s:// and a host name`);
  try {
    const url = new URL(text);
    decodeURIComponent(`${url.username}:${url.password}`);
    // Refuse an SMTP URL with a path, query or fragment: an unescaped "/", "?" or "#" in a password makes the user name
    // the host.
    const rest = scheme === 'smtp' ? `${url.pathname.slice(1)}${url.search}${url.hash}` : '';
    if (rest === '' && !/[\r\n]/.test(text)) return url;
  } catch {
    // Discard Node's error, because it contains the URL.
  }
  throw invalidArgument(
    'invalid URL: check the host and port. In a password, write %, /, ? and # as %25, %2F, %3F and %23',
  );
}
