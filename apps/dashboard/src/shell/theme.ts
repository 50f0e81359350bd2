/** The light or dark theme. It follows the system until the user chooses one. */
import { effect, signal } from '@preact/signals';

const item = 'enxame-theme';
const prefersDark = matchMedia('(prefers-color-scheme: dark)');
const ofSystem = (): string => (prefersDark.matches ? 'dark' : 'light');

export const theme = signal(localStorage.getItem(item) ?? ofSystem());

export function toggleTheme(): void {
  theme.value = theme.value === 'dark' ? 'light' : 'dark';
  if (theme.value === ofSystem()) localStorage.removeItem(item);
  else localStorage.setItem(item, theme.value);
}

prefersDark.addEventListener('change', () => (theme.value = localStorage.getItem(item) ?? ofSystem()));
effect(() => void (document.documentElement.style.colorScheme = theme.value));
