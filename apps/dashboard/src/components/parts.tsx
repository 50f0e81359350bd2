/** The small pieces that all screens are made of. */
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { nowMs } from '../api/connection.js';
import type { Live } from '../api/live.js';
import { relativeTime, sentence } from '../format.js';
import { parameter, setParameter } from '../shell/router.js';
import { notify, notifyFailure } from './dialog.js';
import { Icon, type IconName } from './icons.js';

export type Tone = 'good' | 'busy' | 'warn' | 'bad' | 'idle';
export interface State {
  tone: Tone;
  text: string;
}
type Children = { children?: ComponentChildren };

interface PageProps extends Children {
  title: string;
  parents?: { title: string; to: string }[];
  state?: State;
  summary?: ComponentChildren;
  actions?: ComponentChildren;
}

export function Page({ title, parents, state, summary, actions, children }: PageProps) {
  useEffect(() => void (document.title = `${title} · Enxame`), [title]);
  return (
    <>
      <div class="page-head">
        <div>
          {parents && (
            <nav class="parents" aria-label="Breadcrumb">
              {parents.map(({ title, to }) => (
                <a key={to} href={to}>
                  {title}
                </a>
              ))}
            </nav>
          )}
          <div class="title">
            <h1>{title}</h1>
            {state && <Badge {...state} />}
          </div>
          {summary && <div class="summary">{summary}</div>}
        </div>
        {actions && <div class="actions">{actions}</div>}
      </div>
      {children}
    </>
  );
}

export function Section({
  title,
  note,
  actions,
  children,
}: Children & { title: string; note?: ComponentChildren; actions?: ComponentChildren }) {
  return (
    <section>
      <div class="section-head">
        <h2>{title}</h2>
        {note !== undefined && <span class="muted">{note}</span>}
        {actions && <div class="actions">{actions}</div>}
      </div>
      {children}
    </section>
  );
}

export const Badge = ({ tone, text }: State) => <span class={`badge ${tone}`}>{text}</span>;

export function Tabs({ tabs, current }: { tabs: { title: string; to: string }[]; current: string }) {
  return (
    <nav class="tabs" aria-label="Views">
      {tabs.map(({ title, to }) => (
        <a key={to} href={to} aria-current={to === current ? 'page' : undefined}>
          {title}
        </a>
      ))}
    </nav>
  );
}

/** A choice that is kept in the URL. The value '' is the default. */
export function Choice({
  name,
  label,
  options,
}: {
  name: string;
  label: string;
  options: [value: string, title: string][];
}) {
  return (
    <div class="choice" role="group" aria-label={label}>
      {options.map(([value, title]) => (
        <button
          key={value}
          type="button"
          aria-pressed={parameter(name) === value}
          onClick={() => setParameter(name, value)}
        >
          {title}
        </button>
      ))}
    </div>
  );
}

/** A search field whose text is kept in the URL parameter `q`. */
export function Filter({ label }: { label: string }) {
  return (
    <label class="filter">
      <Icon name="search" />
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        spellcheck={false}
        maxLength={200}
        value={parameter('q')}
        onInput={({ currentTarget }) => setParameter('q', currentTarget.value)}
      />
    </label>
  );
}

export function IconButton({ icon, label, run }: { icon: IconName; label: string; run(): void }) {
  return (
    <button type="button" class="button quiet" aria-label={label} title={label} onClick={run}>
      <Icon name={icon} />
    </button>
  );
}

/** A shell command with a button that copies it. A trailing `   # comment` is shown dimmed, and not copied. */
export function Command({ text }: { text: string }) {
  const [command = '', comment] = text.split('   # ');
  const copy = async (): Promise<void> => navigator.clipboard.writeText(command);
  return (
    <div class="command">
      <code>
        {command}
        {comment && <span> # {comment}</span>}
      </code>
      <IconButton
        icon="copy"
        label="Copy command"
        run={() => copy().then(() => notify('Copied'), notifyFailure)}
      />
    </div>
  );
}

export function Empty({
  icon,
  title,
  commands = [],
  children,
}: Children & { icon: IconName; title: string; commands?: string[] }) {
  return (
    <div class="card empty">
      <span class="emblem">
        <Icon name={icon} />
      </span>
      <strong>{title}</strong>
      {children && <p>{children}</p>}
      {commands.map((text) => (
        <Command key={text} text={text} />
      ))}
    </div>
  );
}

export const NoMatch = () => <Empty icon="search" title={`Nothing matches “${parameter('q')}”`} />;

/** A placeholder for data that is still loading, or the error that prevents it from loading. */
export function Missing({ error }: Pick<Live<unknown>, 'error'>) {
  if (error === undefined)
    return (
      <div class="card loading" role="status">
        <span class="unseen">Loading</span>
      </div>
    );
  const title = { 403: 'Not allowed', 404: 'Not found' }[error.status] ?? 'Cannot load this';
  return (
    <Empty icon={error.status === 403 ? 'lock' : 'alert'} title={title}>
      {sentence(error.message)}
    </Empty>
  );
}

export function Meter({ label, share, text }: { label: string; share: number | undefined; text: string }) {
  const tone = share === undefined || share < 0.8 ? '' : share < 0.95 ? 'warn' : 'bad';
  return (
    <div class={`meter ${tone}`}>
      <span>{label}</span>
      <span>{share === undefined ? '–' : text}</span>
      <div aria-hidden="true">
        {share !== undefined && <div style={{ width: `${Math.min(100, share * 100)}%` }} />}
      </div>
    </div>
  );
}

const tick = signal(0);
setInterval(() => document.hidden || tick.value++, 1_000);

/** "5 min ago", or with `clock` the time of day. */
export function Time({ at, clock }: { at: string | number; clock?: boolean }) {
  const date = new Date(at);
  if (!clock) void tick.value;
  return (
    <time dateTime={date.toISOString()} title={date.toString()}>
      {clock ? date.toTimeString().slice(0, 8) : relativeTime(date.getTime(), nowMs())}
    </time>
  );
}

export function Labels({ labels }: { labels: Record<string, string> }) {
  return (
    <>
      {Object.entries(labels).map(([key, value]) => (
        <span key={key} class="label">
          {value === '' ? key : `${key}=${value}`}
        </span>
      ))}
    </>
  );
}

/** A document of Docker's API, as `docker inspect` prints it. */
export function Inspect({ live }: { live: Live<unknown> }) {
  if (live.data === undefined) return <Missing {...live} />;
  const lines = JSON.stringify(live.data, null, 2).split('\n');
  return (
    <pre class="card inspect">
      {lines.map((line) => {
        const [, key = '', rest] = /^( *"(?:[^"\\]|\\.)*": )?(.*)$/s.exec(line) ?? [];
        return (
          <>
            <span>{key}</span>
            {`${rest}\n`}
          </>
        );
      })}
    </pre>
  );
}
