/** The dialog that adds an alert destination. */
import type { AlertDestination, Operations } from '#libs/api-client';
import { useState } from 'preact/hooks';
import { api } from '../../api/session.js';
import { ask, TextField, type Question } from '../../components/dialog.js';
import { shownPlan } from '../../components/plan.js';
import { sentence } from '../../format.js';

type Kind = AlertDestination['kind'];

export const kinds: Record<Kind, { title: string; example: string }> = {
  slack: { title: 'Slack', example: 'https://hooks.slack.com/services/…' },
  teams: { title: 'Microsoft Teams', example: 'The URL of a workflow’s webhook' },
  discord: { title: 'Discord', example: 'https://discord.com/api/webhooks/…' },
  mattermost: { title: 'Mattermost', example: 'https://HOST/hooks/…' },
  telegram: { title: 'Telegram', example: 'https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID' },
  ntfy: { title: 'ntfy', example: 'https://ntfy.sh/TOPIC' },
  email: { title: 'Mail', example: 'smtp://USER:PASSWORD@HOST:587' },
  webhook: { title: 'Webhook', example: 'It receives signed JSON' },
  heartbeat: { title: 'Heartbeat', example: 'It is requested every minute' },
};

function Fields() {
  const [kind, setKind] = useState<Kind>('slack');
  return (
    <>
      <TextField label="Name" name="name" />
      <label class="field">
        Kind
        <select
          name="kind"
          value={kind}
          onChange={({ currentTarget }) => setKind(currentTarget.value as Kind)}
        >
          {Object.entries(kinds).map(([value, { title }]) => (
            <option key={value} value={value}>
              {title}
            </option>
          ))}
        </select>
      </label>
      <TextField label={kind === 'email' ? 'Mail server' : 'URL'} name="url" hint={kinds[kind].example} />
      {kind === 'email' && <TextField label="Recipient" name="to" />}
      {kind === 'email' && <TextField label="Sender (optional)" name="from" isOptional />}
      {kind !== 'heartbeat' && <TextField label="Only these stacks (optional)" name="stacks" isOptional />}
    </>
  );
}

export function addDestination(): void {
  ask({
    title: 'Add a destination',
    text: 'You will see what it gets before it is added.',
    field: <Fields />,
    confirm: 'Review',
    async run(_value, valueOf) {
      const stacks = valueOf('stacks')
        .split(/[\s,]+/)
        .filter(Boolean);
      const body = {
        name: valueOf('name').trim(),
        kind: valueOf('kind') as Kind,
        url: valueOf('url'),
        to: valueOf('to') || undefined,
        from: valueOf('from') || undefined,
        stacks: stacks.length > 0 ? stacks : undefined,
      };
      const plan = await api.call('planAlertDestination', { body });
      return { title: `Add ${body.name}?`, ...shownPlan(plan), confirm: 'Add', run: () => add(body) };
    },
  });
}

async function add(body: Operations['addAlertDestination']['request']['body']): Promise<Question> {
  const { name, secret } = await api.call('addAlertDestination', { body });
  // The new destination's secret must be shown even if preparing the test dialog fails.
  const test = await testQuestion(name).catch(() => ({
    text: 'You can test it from the list.',
    field: undefined,
  }));
  const field = (
    <>
      {test.field}
      {secret && (
        <label class="field">
          Signing secret, which is not shown again
          <input readOnly value={secret} />
        </label>
      )}
    </>
  );
  return { ...test, title: `Added ${name}. Test it?`, isAfterChange: true, field };
}

export async function testQuestion(name: string): Promise<Question> {
  return {
    title: `Test ${name}?`,
    ...shownPlan(await api.call('planAlertTest', { params: { name } })),
    confirm: 'Send a test',
    async run() {
      const { delivered, result, error, note } = await api.call('testAlertDestination', { params: { name } });
      if (!delivered) throw new Error(`not delivered: ${error}`);
      return note === undefined
        ? `Delivered to ${name}`
        : {
            title: result === 'passed' ? `Accepted by ${name}` : `Delivery to ${name} was not tested`,
            text: `${sentence(note)}.`,
          };
    },
  };
}
