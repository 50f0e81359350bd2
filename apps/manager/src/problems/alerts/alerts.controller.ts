import {
  EnxameError,
  invalidArgument,
  type ClusterView,
  type ClusterStore,
  type IdSource,
} from '#libs/model';
import { Body, Controller, Delete, Get, HttpCode, Inject, Param, Post, Query } from '@nestjs/common';
import { ActionPlanDto } from '../../api/action-plan.dto.js';
import {
  clockToken,
  idSourceToken,
  randomToken,
  storeToken,
  type RandomBytes,
} from '../../api/edge/providers.js';
import { authorOf, Caller, Operation, Permission, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { describeAddition, describeMute, describeTest } from './action-plans.js';
import { destinations, everything, mutes, type Destination } from './alert-tables.js';
import {
  AddAlertDestinationDto,
  AddedAlertDestinationDto,
  AlertListDto,
  AlertMuteDto,
  AlertTestDto,
  MuteAlertsDto,
  MuteTargetDto,
  QuorumAlertsDto,
} from './alerts.dto.js';
import { presentAlerts, presentMute } from './alerts.presenter.js';
import { AlertSender } from './alert-sender.js';
import { formatWarnings, parseAddress } from './destination-rules.js';
import { secretPrefix } from './formats.js';
import { hasStack, muteToEnd, muteToSet } from './mute-targets.js';
import { QuorumAlarm } from './quorum-alarm.js';

const destinationsMax = 50;

/** The note after a successful test, for the kinds of destination that cannot confirm that anybody got the message. */
const acceptances: Partial<Record<Destination['kind'], string>> = {
  webhook: 'it answered with a 2xx status, which does not show what it did with the message',
  heartbeat: 'it answered with a 2xx status. Look in the monitor to see that it counted the request',
  email: 'the mail server took the message. Look for it in the mailbox',
};

@Controller('enxame/v1/alerts')
export class AlertsController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(randomToken) private readonly randomBytes: RandomBytes,
    @Inject(AlertSender) private readonly sender: AlertSender,
    @Inject(QuorumAlarm) private readonly alarm: QuorumAlarm,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({ summary: 'List open alerts, destinations and mutes', response: AlertListDto })
  listAlerts(@Caller() access: Access): AlertListDto {
    return presentAlerts(this.store.view(), access, this.clock.nowMs());
  }

  @Get('quorum')
  @Permission('admin')
  @Operation({
    summary: 'Show what was sent about a lost quorum, so that another manager does not repeat it',
    response: QuorumAlertsDto,
  })
  getQuorumAlerts(): QuorumAlertsDto {
    return this.alarm.report();
  }

  @Post('destinations/plan')
  @HttpCode(200)
  @Permission('admin')
  @Operation({ summary: 'Show what adding a destination would do. Changes nothing', response: ActionPlanDto })
  planAlertDestination(@Body() body: AddAlertDestinationDto): ActionPlanDto {
    const view = this.store.view();
    const { fields, warnings } = newDestination(view, body);
    return describeAddition(view, fields, warnings);
  }

  @Post('destinations')
  @Permission('admin')
  @Operation({ summary: 'Add a destination for alerts', response: AddedAlertDestinationDto })
  async addAlertDestination(
    @Caller() access: Access,
    @Body() body: AddAlertDestinationDto,
  ): Promise<AddedAlertDestinationDto> {
    const { store, newId, randomBytes } = this;
    const { name, kind } = body;
    access.audit.object = `alert destination ${name}`;
    const view = store.view();
    const { fields, warnings } = newDestination(view, body);
    const secret =
      kind === 'webhook' ? secretPrefix + Buffer.from(randomBytes(32)).toString('base64') : undefined;
    await store.propose([
      destinations.put({
        id: newId<never>(),
        ...fields,
        ...(secret && { secret }),
        handledIndex: view.index,
      }),
    ]);
    return { name, secret, warnings };
  }

  @Delete('destinations/:name')
  @HttpCode(204)
  @Permission('admin')
  @Operation({ summary: 'Remove a destination and its undelivered messages' })
  async removeAlertDestination(@Caller() access: Access, @Param('name') name: string): Promise<void> {
    await this.store.propose([destinations.delete(this.#find(access, name).id)]);
  }

  @Get('destinations/:name/test/plan')
  @Permission('admin')
  @Operation({ summary: 'Show what a test of a destination would do', response: ActionPlanDto })
  planAlertTest(@Caller() access: Access, @Param('name') name: string): ActionPlanDto {
    return describeTest(this.store.view(), this.#find(access, name), this.clock.nowMs());
  }

  @Post('destinations/:name/test')
  @HttpCode(200)
  @Permission('admin')
  @Operation({ summary: 'Send a test message from this manager', response: AlertTestDto })
  async testAlertDestination(@Caller() access: Access, @Param('name') name: string): Promise<AlertTestDto> {
    const { store, clock, newId } = this;
    const destination = this.#find(access, name);
    const atMs = clock.nowMs();
    const subject = {
      key: `test/destination/${name}`,
      message: `Alerts reach ${name}.`,
      details: [],
      commands: [],
    };
    const failure = await this.sender.send(destination, {
      ...subject,
      id: newId<never>(),
      type: 'test',
      sinceMs: atMs,
      atMs,
    });
    const changes = this.sender.outcomeChanges(destination.id, failure);
    if (changes.length > 0) await store.propose(changes);
    if (failure === undefined && destination.kind === 'teams') {
      const note =
        'Teams accepted the request, but does not report whether it posts it. Look for the message in the channel';
      return { delivered: true, result: 'not-tested', note };
    }
    if (failure === undefined)
      return { delivered: true, result: 'passed', note: acceptances[destination.kind] };
    return {
      delivered: false,
      result: 'failed',
      error: failure.detail ? `${failure.reason} (${failure.detail})` : failure.reason,
    };
  }

  @Get('mute/plan')
  @Permission('operator')
  @Operation({ summary: 'Show what a mute would hold back', response: ActionPlanDto })
  planAlertMute(@Query() { target = everything }: MuteTargetDto): ActionPlanDto {
    const [view, nowMs] = [this.store.view(), this.clock.nowMs()];
    return describeMute(view, muteToSet(view, target, nowMs), nowMs);
  }

  @Post('mute')
  @HttpCode(200)
  @Permission('operator')
  @Operation({ summary: 'Hold back alerts for a while', response: AlertMuteDto })
  async muteAlerts(
    @Caller() access: Access,
    @Body() { target, seconds }: MuteAlertsDto,
  ): Promise<AlertMuteDto> {
    const { store, clock } = this;
    const view = store.view();
    access.audit.object = `alerts of ${target ?? 'the cluster'}`;
    const id = (seconds === 0 ? muteToEnd : muteToSet)(view, target ?? everything, clock.nowMs());
    const stored = mutes.rows(view).get(id);
    const fields = { untilMs: clock.nowMs() + seconds * 1_000, author: authorOf(access) };
    await store.propose([stored ? mutes.patch(stored, fields) : mutes.put({ id, ...fields })]);
    return presentMute(view, { id, ...fields });
  }

  #find(access: Access, name: string): Readonly<Destination> {
    access.audit.object = `alert destination ${name}`;
    const destination = destinations.find(this.store.view(), 'name', name);
    if (destination === undefined) throw new EnxameError('not-found', `alert destination ${name} not found`);
    return destination;
  }
}

function newDestination(view: ClusterView, body: AddAlertDestinationDto) {
  const { name, kind, stacks, afterSeconds, withLogs } = body;
  if (destinations.find(view, 'name', name))
    throw new EnxameError(
      'conflict',
      `alert destination ${name} already exists: to change it, remove it first`,
    );
  if (destinations.rows(view).size >= destinationsMax)
    throw invalidArgument(`a cluster can have at most ${destinationsMax} alert destinations`);
  const fields = {
    name,
    kind,
    ...parseAddress(body),
    ...(stacks && { stacks }),
    ...(withLogs && { withLogs }),
    afterMs: (afterSeconds ?? 60) * 1_000,
  };
  const unknown = (stacks ?? []).filter((stack) => !hasStack(view, stack));
  const warnings = unknown.map((stack) => `the cluster has no stack named ${stack} yet`);
  return { fields, warnings: [...warnings, ...formatWarnings(fields)] };
}
