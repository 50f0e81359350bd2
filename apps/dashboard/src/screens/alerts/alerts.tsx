/** The alerts screen: open alerts, destinations and mutes. */
import type { AlertDestination, AlertMute } from '#libs/api-client';
import { useLive } from '../../api/live.js';
import { api } from '../../api/session.js';
import { Action } from '../../components/action.js';
import { AllMuted, MuteAction, OpenAlerts, scopeRefusal } from '../../components/alerts.js';
import { ask, askWhenPlanned, notify, notifyFailure } from '../../components/dialog.js';
import { Icon } from '../../components/icons.js';
import { Empty, Missing, Page, Section, Time } from '../../components/parts.js';
import { counted, duration, sentence } from '../../format.js';
import { addDestination, kinds, testQuestion } from './add-destination.js';

export function AlertsScreen() {
  const live = useLive('listAlerts', {});
  const { alerts, destinations = [], mutes = [] } = live.data ?? {};
  const actions = (
    <>
      <MuteAction />
      <Action label="Add destination" icon="plus" needs="admin" run={addDestination} isPrimary />
    </>
  );
  return (
    <Page title="Alerts" summary={alerts && counted(alerts.length, 'open alert')} actions={actions}>
      {alerts === undefined && <Missing {...live} />}
      <AllMuted />
      {alerts && destinations.length === 0 && (
        <Empty
          icon="bell"
          title={
            scopeRefusal() ? 'Your token does not see the destinations' : 'Nobody is told about problems'
          }
        >
          An admin can add a chat, a phone or a mailbox as a destination.
        </Empty>
      )}
      {destinations.length > 0 && (
        <Section title="Destinations">
          <ul class="card timeline">
            {destinations.map((each) => (
              <Destination key={each.name} {...each} />
            ))}
          </ul>
        </Section>
      )}
      {mutes.length > 0 && (
        <Section title="Muted">
          <ul class="card timeline">
            {mutes.map((each) => (
              <Mute key={`${each.kind}:${each.target}`} {...each} />
            ))}
          </ul>
        </Section>
      )}
      <OpenAlerts />
    </Page>
  );
}

function Destination({ name, kind, target, stacks, afterSeconds, waiting, failure }: AlertDestination) {
  const remove = (): void =>
    ask({
      title: `Remove ${name}?`,
      text: `It gets no more alerts${waiting > 0 ? `, and loses ${counted(waiting, 'waiting message')}` : ''}. To add it again, you need its URL.`,
      confirm: 'Remove',
      isDestructive: true,
      run: () => api.call('removeAlertDestination', { params: { name } }).then(() => `Removed ${name}`),
    });
  const facts = [
    kinds[kind].title,
    target,
    kind !== 'heartbeat' && `${stacks?.join(', ') ?? 'all stacks'}, after ${duration(afterSeconds * 1_000)}`,
    waiting > 0 && `${counted(waiting, 'message')} waiting`,
  ];
  return (
    <li class={failure ? 'level-problem' : ''}>
      <Icon name={failure ? 'alert' : 'bell'} />
      <div>
        <p>{name}</p>
        <p class="note">{facts.filter(Boolean).join(' · ')}</p>
        {failure && <p class="note bad">The last delivery failed: {failure}</p>}
      </div>
      <span class="actions">
        <Action
          label="Test"
          icon="play"
          needs="admin"
          rowName={name}
          run={() => askWhenPlanned(testQuestion(name))}
        />
        {kind !== 'heartbeat' && <MuteAction target={`destination:${name}`} name={name} />}
        <Action label="Remove" icon="stop" needs="admin" rowName={name} run={remove} />
      </span>
    </li>
  );
}

function Mute({ target, kind, problem, until, author }: AlertMute) {
  const name = problem ?? target ?? 'All alerts';
  const end = (): void =>
    void api
      .call('muteAlerts', { body: { target: kind ? `${kind}:${target}` : target, seconds: 0 } })
      .then(() => notify('The mute has ended'), notifyFailure);
  return (
    <li>
      <Icon name="mute" />
      <div>
        <p>{kind ? `${sentence(kind)} ${name}` : name}</p>
        <p class="note">
          Ends <Time at={until} /> · by {author}
        </p>
      </div>
      <Action label="End the mute" icon="stop" needs="operator" rowName={name} run={end} />
    </li>
  );
}
