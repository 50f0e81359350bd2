/** The dialog that adds an alert destination. */
import type { AlertDestination } from '#libs/api-client';
import { useState } from 'preact/hooks';
import { api } from '../../api/session.js';
import { ask, type Question } from '../../components/dialog.js';
import { Warnings } from '../../components/plan.js';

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

function Text({
  label,
  name,
  hint,
  isOptional,
}: {
  label: string;
  name: string;
  hint?: string;
  isOptional?: boolean;
}) {
  return (
    <label class="field">
      {label}
      <input name={name} required={!isOptional} spellcheck={false} autocomplete="off" autocapitalize="off" />
      {hint && <span class="note">{hint}</span>}
    </label>
  );
}

function Fields() {
  const [kind, setKind] = useState<Kind>('slack');
  return (
    <>
      <Text label="Name" name="name" />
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
      <Text label={kind === 'email' ? 'Mail server' : 'URL'} name="url" hint={kinds[kind].example} />
      {kind === 'email' && <Text label="Recipient" name="to" />}
      {kind === 'email' && <Text label="Sender (optional)" name="from" isOptional />}
      {kind !== 'heartbeat' && <Text label="Only these stacks (optional)" name="stacks" isOptional />}
    </>
  );
}

export function addDestination(): void {
  ask({
    title: 'Add a destination',
    text: 'It is told of problems that last a minute. A message may quote a task’s last log line.',
    field: <Fields />,
    confirm: 'Add',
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
      const { name, secret, warnings } = await api.call('addAlertDestination', { body });
      return {
        ...testQuestion(name),
        title: `Added ${name}`,
        isAfterChange: true,
        field: (
          <>
            {secret && (
              <label class="field">
                Signing secret, which is not shown again
                <input readOnly value={secret} />
              </label>
            )}
            <Warnings of={warnings} />
          </>
        ),
      };
    },
  });
}

export function testQuestion(name: string): Question {
  return {
    title: `Test ${name}?`,
    text: 'A test message shows whether alerts arrive there.',
    confirm: 'Send a test',
    async run() {
      const { delivered, error, note } = await api.call('testAlertDestination', { params: { name } });
      if (!delivered) throw new Error(`not delivered: ${error}`);
      return note === undefined
        ? `Delivered to ${name}`
        : { title: `Delivery to ${name} was not tested`, text: `${note}.` };
    },
  };
}
