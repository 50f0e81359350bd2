import { inTimeSlices } from '#libs/concurrency';
import {
  EnxameError,
  invalidArgument,
  nodeHealth,
  type ClusterStore,
  type IdSource,
  type NodeHealth,
} from '#libs/model';
import { keptSnapshots } from '#libs/orchestrator';
import { Body, Controller, Get, HttpCode, Inject, Param, Post, Query } from '@nestjs/common';
import { ActionPlanDto } from '../../api/action-plan.dto.js';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import {
  clockToken,
  idSourceToken,
  leadershipToken,
  storeToken,
  type Leadership,
} from '../../api/edge/providers.js';
import { accessOfToken } from '../../access/tokens/policy/token-policy.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import {
  forbidden,
  authorOf,
  Caller,
  Operation,
  Permission,
  stacksWithin,
  type Access,
} from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import type { WriteContext } from '../../objects/services/service-changes.js';
import { describeCancel } from './cancel-plan.js';
import { mustFinish } from './data-undo.js';
import { misfitNotes } from './successors.js';
import { consequenceNotes, neededImages } from './consequences.js';
import { deployments, historyOf, isOpen, type Deployment } from './deployment-table.js';
import {
  CancelRequestDto,
  DeploymentDto,
  DeploymentListDto,
  DeploymentQueryDto,
  DeploymentRequestDto,
  StackListDto,
  StackUndoPlanDto,
  StackUndoQueryDto,
  StackUndoRequestDto,
  type OriginDto,
} from './deployments.dto.js';
import {
  presentDeployment,
  presentSnapshot,
  presentStacks,
  presentSteps,
  presentSummary,
} from './deployments.presenter.js';
import { noDeployment, requireTurn } from './history.js';
import { planSubmission, type Submission } from './plan-submission.js';
import { planUndo } from './plan-undo.js';
import { earlierTry, type SentRequest } from './repeated-request.js';
import { snapshotFor } from './snapshot-rules.js';
import { stateIdOf } from './stack-content.js';
import { troubleSince } from './changes-since.js';
import { refusal } from '../refusal.js';
import { untilStored } from '../until-stored.js';

const servicesMax = 500;
const leaderWaitMs = 3_000;
const textLengthMax = { message: 1_000, client: 100, requestId: 100, commit: 100 };

@Controller('enxame/v1/stacks')
export class DeploymentsController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(leadershipToken) private readonly leadership: Leadership,
    @Inject(EngineClient) private readonly client: EngineClient,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({ summary: 'List the stacks with their latest deployments', response: StackListDto })
  listStacks(@Caller() access: Access): StackListDto {
    const items = presentStacks({ view: this.store.view(), nowMs: this.clock.nowMs() });
    return { items: items.filter(({ name }) => access.stacks?.includes(name) ?? true) };
  }

  @Get(':stack/deployments')
  @Permission('viewer', { scoped: true })
  @Operation({ summary: "List a stack's last deployments", response: DeploymentListDto })
  listDeployments(@Caller() access: Access, @Param('stack') stack: string): DeploymentListDto {
    requireStack(access, stack);
    const view = this.store.view();
    return { items: historyOf(view, stack).map((row) => this.#withTrouble(access, row)) };
  }

  @Post(':stack/deployments')
  @HttpCode(201)
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: 'Start a deployment, which the cluster carries out. Fails with 409 while another one is running',
    response: DeploymentDto,
  })
  createDeployment(
    @Caller() access: Access,
    @Param('stack') stack: string,
    @Body() request: DeploymentRequestDto,
  ): Promise<DeploymentDto> {
    if (!/^[\w][\w.-]{0,62}$/.test(stack))
      throw invalidArgument('a stack name has up to 63 letters, digits, dots, dashes and underscores');
    if (request.services.length > servicesMax)
      throw invalidArgument(`"services" can have at most ${servicesMax} entries`);
    return this.#submit(access, stack, { kind: 'deploy', request }, (context) =>
      planSubmission(context, stack, request),
    );
  }

  @Get(':stack/deployments/:number')
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: 'Get a deployment by its number, or "latest", and optionally wait for its outcome',
    response: DeploymentDto,
  })
  async getDeployment(
    @Caller() access: Access,
    @Param('stack') stack: string,
    @Param('number') reference: string,
    @Query() { wait = 0, version }: DeploymentQueryDto,
  ): Promise<DeploymentDto> {
    const { id, number, state } = this.#find(access, stack, reference);
    await untilStored(this.store, wait * 1_000, () => {
      const row = deployments.rows(this.store.view()).get(id);
      if (row === undefined || !isOpen(row)) return true;
      return version === undefined ? row.state !== 'running' : row.version > version;
    });
    const row = this.#find(access, stack, String(number));
    // Skip the search for trouble if the deployment ended during the wait, because it has only just been judged.
    return state === 'succeeded'
      ? this.#withTrouble(access, row)
      : presentDeployment(access, this.store.view(), row);
  }

  @Get(':stack/deployments/:number/cancel/plan')
  @Permission('deployer', { scoped: true })
  @Operation({ summary: 'Show what cancelling a deployment would do', response: ActionPlanDto })
  planDeploymentCancel(
    @Caller() access: Access,
    @Param('stack') stack: string,
    @Param('number') reference: string,
  ): ActionPlanDto {
    const row = this.#find(access, stack, reference);
    requireCancellable(row);
    return describeCancel(this.#context(access), row);
  }

  @Post(':stack/deployments/:number/cancel')
  @HttpCode(200)
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: 'Cancel a deployment. Updates in progress are rolled back, and finished ones stay',
    response: DeploymentDto,
  })
  async cancelDeployment(
    @Caller() access: Access,
    @Param('stack') stack: string,
    @Param('number') reference: string,
    @Body() { stopJobs = false }: CancelRequestDto,
  ): Promise<DeploymentDto> {
    const number = String(this.#find(access, stack, reference).number);
    await proposeInSequence(this.store, () => {
      const row = this.#find(access, stack, number);
      requireCancellable(row);
      const cancel = { by: authorOf(access), stopsJobs: stopJobs || row.cancel?.stopsJobs === true };
      return [deployments.patch(row, { state: 'running', cancel })];
    });
    return presentDeployment(access, this.store.view(), this.#find(access, stack, number));
  }

  @Get(':stack/undo')
  @Permission('operator', { scoped: true })
  @Operation({ summary: 'Show what an undo would change', response: StackUndoPlanDto })
  async planStackUndo(
    @Caller() access: Access,
    @Param('stack') stack: string,
    @Query() { to, withData }: StackUndoQueryDto,
  ): Promise<StackUndoPlanDto> {
    requireStack(access, stack);
    const leaderNowMs = withData ? await this.#leaderNowMs() : undefined;
    const context = this.#context(undoAccess(access, withData));
    const { view } = context;
    const { record, target, hasChanges } = await inTimeSlices(
      planUndo(context, stack, { to, withData, leaderNowMs }),
    );
    const consequences = [...consequenceNotes(view, record), ...misfitNotes(context, record)];
    return {
      target: presentSummary(target),
      basedOn: record.number - 1,
      stateId: stateIdOf(view, stack),
      hasChanges,
      snapshot: presentSnapshot(
        view,
        snapshotFor(historyOf(view, stack), keptSnapshots(view, stack), target.number),
      ),
      stops: record.data?.stops ?? [],
      images: neededImages(view, record),
      notes: [...consequences, ...record.notes],
      consequences,
      steps: presentSteps(access, view, record),
    };
  }

  @Post(':stack/undo')
  @HttpCode(201)
  @Permission('operator', { scoped: true })
  @Operation({
    summary: 'Start a deployment that returns the stack to an earlier one. Jobs do not run again',
    response: DeploymentDto,
  })
  async undoStack(
    @Caller() access: Access,
    @Param('stack') stack: string,
    @Body() request: StackUndoRequestDto,
  ): Promise<DeploymentDto> {
    const undoer = undoAccess(access, request.withData);
    const leaderNowMs = request.withData ? await this.#leaderNowMs() : undefined;
    return this.#submit(access, stack, { kind: 'undo', request }, (context) =>
      planUndo({ ...context, access: undoer }, stack, Object.assign({ leaderNowMs }, request)),
    );
  }

  #withTrouble(access: Access, row: Readonly<Deployment>): DeploymentDto {
    const view = this.store.view();
    const trouble = troubleSince({ view, nowMs: this.clock.nowMs() }, row);
    return Object.assign(presentDeployment(access, view, row), { trouble });
  }

  /** Reads the leader's clock, by which snapshots are dated. Undefined if the leader does not answer. */
  async #leaderNowMs(): Promise<number | undefined> {
    const id = this.leadership.leaderNode()?.id;
    if (id === undefined) return undefined;
    const answer = await this.client
      .call(id, 'GET', nodeHealth, undefined, AbortSignal.timeout(leaderWaitMs))
      .catch(() => undefined);
    return answer?.status === 200 ? (answer.body as NodeHealth).nowMs : undefined;
  }

  async #submit(
    access: Access,
    stack: string,
    sent: SentRequest,
    plan: (context: WriteContext) => Generator<void, Submission>,
  ): Promise<DeploymentDto> {
    requireStack(access, stack);
    const request: OriginDto & { commit?: string } = sent.request;
    for (const [name, max] of Object.entries(textLengthMax))
      if ((request[name as keyof typeof textLengthMax] ?? '').length > max)
        throw invalidArgument(`"${name}" can have at most ${max} characters`);
    const accepted = (): number | undefined => earlierTry(this.store.view(), stack, sent)?.number;
    let number = accepted();
    if (number === undefined)
      await proposeInSequence(this.store, async () => {
        const { record, changes } = await inTimeSlices(plan(this.#context(access)));
        number = record.number;
        return changes;
      }).catch((error: unknown) => {
        const wasPlanned = number !== undefined;
        // If two requests raced, the loser gets the winner's deployment if it is a repeat, and else learns whose it is.
        number = accepted();
        if (number !== undefined) return;
        if (wasPlanned) requireTurn(this.store.view(), stack, request);
        throw error;
      });
    return presentDeployment(access, this.store.view(), this.#find(access, stack, String(number)));
  }

  #find(access: Access, stack: string, reference: string): Readonly<Deployment> {
    requireStack(access, stack);
    const history = historyOf(this.store.view(), stack);
    if (history.length === 0) throw noDeployment(stack);
    const row = history.findLast(({ number }) => reference === 'latest' || reference === String(number));
    if (row === undefined)
      throw new EnxameError('not-found', `stack ${stack} has no deployment ${reference} in its history`);
    access.audit.object = `deployment ${row.number} of stack ${stack}`;
    return row;
  }

  #context(access: Access): WriteContext {
    return { view: this.store.view(), access, nowMs: this.clock.nowMs(), newId: this.newId };
  }
}

/** An operator may return to a release as a deployer would, but may not set data back. */
function undoAccess(access: Access, withData: boolean | undefined): Access {
  const { token, role, stacks, audit } = access;
  if (role !== 'operator' || token === undefined) return access;
  if (withData) throw forbidden(access, 'may not undo with data: that needs the deployer role');
  const deployer = accessOfToken({ ...token, role: 'deployer', stacks: stacks?.slice() });
  return Object.assign(deployer, { audit });
}

function requireCancellable(row: Readonly<Deployment>): void {
  const name = `deployment ${row.number} of ${row.stack}`;
  if (!isOpen(row)) throw refusal(`${name} has already ended (${row.state})`);
  if (mustFinish(row))
    throw refusal(
      `${name} has begun to replace data, and cannot be cancelled until the services are back at the matching version`,
    );
}

function requireStack(access: Access, stack: string): void {
  access.audit.object ??= `stack ${stack}`;
  stacksWithin(access, [stack]);
}
