/** The previews, on the page of the deployments. */
import type { Operations } from '#libs/api-client';
import { useLive } from '../api/live.js';
import { api } from '../api/session.js';
import { Action } from '../components/action.js';
import { ask } from '../components/dialog.js';
import { Badge, Section, Time, type State } from '../components/parts.js';
import { Table, TwoLines, type Column } from '../components/table.js';
import { bytes } from '../format.js';
import { href } from '../shell/router.js';

type Preview = Operations['getPreview']['response'];

const states: Record<Preview['state'], State> = {
  open: { tone: 'idle', text: 'Open' },
  filling: { tone: 'busy', text: 'Copying' },
  failed: { tone: 'bad', text: 'No data' },
  removing: { tone: 'busy', text: 'Removing' },
};

function askToReset({ project, name, dataFrom }: Preview): void {
  ask({
    title: `Reset preview ${name}?`,
    text: `Its services stop, its data is ${dataFrom ? `replaced with a fresh copy from ${dataFrom}` : 'deleted'}, and its last deployment is repeated.`,
    confirm: 'Reset',
    isDestructive: true,
    run: () => api.call('resetPreview', { params: { project, name } }).then(() => `Resetting ${name}.`),
  });
}

function askToRemove({ project, name }: Preview): void {
  ask({
    title: `Remove preview ${name}?`,
    text: 'Its services, data, images and logs are deleted.',
    confirm: 'Remove',
    isDestructive: true,
    run: () => api.call('removePreview', { params: { project, name } }).then(() => `Removing ${name}.`),
  });
}

function showPassword({ name, password }: Preview): void {
  ask({
    title: `Login of preview ${name}`,
    text: 'The user is "preview", with this password:',
    field: <code>{password}</code>,
  });
}

const columns: Column<Preview>[] = [
  {
    title: 'Preview',
    cell: ({ stack, text, urls: [url] }) => (
      <TwoLines note={text ?? url?.replace('https://', '')}>
        <a class="name" href={url ?? href('stacks', stack)} target={url && '_blank'} rel="noreferrer">
          {stack}
        </a>
      </TwoLines>
    ),
  },
  { title: 'State', width: 120, class: 'minor', cell: ({ state }) => <Badge {...states[state]} /> },
  {
    title: 'Copied',
    width: 90,
    class: 'minor',
    cell: ({ sizeBytes }) => (sizeBytes > 0 ? bytes(sizeBytes) : '–'),
  },
  { title: 'Author', class: 'minor', cell: ({ author }) => author },
  { title: 'Expires', width: 120, class: 'minor', cell: ({ expiresAt }) => <Time at={expiresAt} /> },
  {
    title: '',
    width: 130,
    cell: (preview) => {
      const common = {
        needs: 'deployer',
        rowName: preview.stack,
        refusal: preview.state === 'removing' && 'It is being removed.',
      } as const;
      return (
        <>
          {!preview.login && (
            <Action {...common} label="Show the password" icon="lock" run={() => showPassword(preview)} />
          )}
          <Action {...common} label="Reset" icon="restart" run={() => askToReset(preview)} />
          <Action {...common} label="Remove" icon="stop" run={() => askToRemove(preview)} />
        </>
      );
    },
  },
];

export function Previews() {
  const items = useLive('listPreviews', {}).data?.items ?? [];
  if (items.length === 0) return null;
  return (
    <Section title="Previews">
      <Table label="Previews" columns={columns} rows={items} keyOf={({ stack }) => stack} />
    </Section>
  );
}
