/** The URL is the state of the view: which screen, tab, filter and time range. */
import { signal } from '@preact/signals';

const base = '/dashboard/';
const url = signal(new URL(location.href));

export const href = (...parts: string[]): string => base + parts.map(encodeURIComponent).join('/');

export function pathParts(): string[] {
  const parts = url.value.pathname.slice(base.length).split('/');
  try {
    return parts.map(decodeURIComponent);
  } catch {
    // A malformed URL matches nothing, and its screen reports that.
    return parts;
  }
}

export function navigate(to: string): void {
  history.pushState(null, '', to);
  url.value = new URL(location.href);
  scrollTo(0, 0);
}

export const parameter = (name: string): string => url.value.searchParams.get(name) ?? '';

/** Replaces the history entry, so that the Back button does not step through the text typed into a filter. */
export function setParameter(name: string, value: string): void {
  const next = new URL(location.href);
  if (value === '') next.searchParams.delete(name);
  else next.searchParams.set(name, value);
  history.replaceState(null, '', next);
  url.value = next;
}

addEventListener('popstate', () => (url.value = new URL(location.href)));
addEventListener('click', (event) => {
  const link = (event.target as Element).closest('a');
  const isPlain = !(event.ctrlKey || event.metaKey || event.shiftKey || event.altKey);
  if (!isPlain || !link?.getAttribute('href')?.startsWith(base) || link.target !== '') return;
  event.preventDefault();
  navigate(link.href);
});
