/** The few plain pages of a login. */
import type { ServerResponse } from 'node:http';

const style =
  'html{color-scheme:light dark}body{font:16px/1.5 system-ui,sans-serif;max-width:28rem;margin:15vh auto;padding:0 1rem;overflow-wrap:anywhere}input,button{font:inherit;padding:.5rem .75rem;margin:.25rem 0}';

export const codeForm = `<form method="post"><p><label>Enter the code that <code>enxame login</code> shows in your terminal:<br>
<input name="code" required autofocus autocomplete="off" spellcheck="false" placeholder="XXXX-XXXX-XXXX"></label>
<button>Continue</button></p></form><p>Never enter a code that somebody has sent you. They would get your rights in this cluster.</p>`;

/** Returns a paragraph of HTML. */
export function sentence(text: string): string {
  const escaped = text.replace(/[&<>"']/g, (each) => `&#${each.charCodeAt(0)};`);
  return `<p>${escaped.charAt(0).toUpperCase()}${escaped.slice(1)}.</p>`;
}

export function sendPage(response: ServerResponse, status: number, title: string, html: string): void {
  response
    .writeHead(status, {
      'Content-Type': 'text/html; charset=utf-8',
      'Content-Security-Policy': "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'",
      'Referrer-Policy': 'same-origin',
    })
    .end(
      `<!doctype html><html lang="en"><meta name="viewport" content="width=device-width"><title>${title}</title><style>${style}</style><h1>${title}</h1>${html}`,
    );
}
