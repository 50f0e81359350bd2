/** Docker's `/nodes` routes. */
import {
  anyValue,
  findNode,
  labelsMatch,
  parseFilters,
  parseObjectVersion,
  queryFlag,
} from '#libs/docker-api';
import {
  EnxameError,
  managerRefusal,
  type ClusterStore,
  type ClusterView,
  type Node,
  type NodeSpec,
} from '#libs/model';
import { Body, Controller, Delete, Get, HttpCode, Inject, Param, Post, Query } from '@nestjs/common';
import { wantedTls } from '#libs/pki';
import { setTimeout as sleep } from 'node:timers/promises';
import { removalRefusal } from '../../cluster/group/plan-group.js';
import { bodyOf } from '../../api/edge/body.js';
import { proposeInSequence, requireSpecOf } from '../../api/edge/in-sequence.js';
import { listAnswer } from '../../api/edge/list-answer.js';
import { leadershipToken, storeToken, type Leadership } from '../../api/edge/providers.js';
import { SelfNode } from '../../api/edge/self-node.js';
import { NodeSpecDto } from './node-spec.dto.js';
import { presentNode, type NodeContext } from './node.presenter.js';
import { Caller, Permission, type Access } from '../../api/routing/index.js';

const demotion = { looks: 50, everyMs: 100 };

const filterNames = ['id', 'label', 'membership', 'name', 'node.label', 'role'];

@Controller('nodes')
export class NodesController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(leadershipToken) private readonly leadership: Leadership,
    @Inject(SelfNode) private readonly self: SelfNode,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  list(@Query('filters') text: string | undefined): unknown {
    const filters = parseFilters(text, filterNames);
    const view = this.store.view();
    const context = this.#context(view);
    const matches = (node: Readonly<Node>): boolean =>
      anyValue(filters, 'id', (value) => node.id.startsWith(value)) &&
      anyValue(filters, 'name', (value) => (node.spec.Name || node.description.hostname).startsWith(value)) &&
      anyValue(filters, 'role', (value) => node.spec.Role === value) &&
      anyValue(filters, 'membership', (value) => value === 'accepted') &&
      labelsMatch(filters, 'label', node.description.engine.labels) &&
      labelsMatch(filters, 'node.label', node.spec.Labels);
    return listAnswer(view.nodes.all(), { matches, present: (node) => presentNode(node, context) });
  }

  @Get(':id')
  @Permission('viewer', { scoped: true })
  inspect(@Param('id') id: string): unknown {
    const view = this.store.view();
    return presentNode(findNode(view, id, this.self.idIn(view)), this.#context(view));
  }

  @Post(':id/update')
  @Permission('admin')
  @HttpCode(200)
  async update(
    @Caller() access: Access,
    @Param('id') id: string,
    @Query('version') versionText: string | undefined,
    @Body(bodyOf(NodeSpecDto)) spec: NodeSpec,
  ): Promise<void> {
    const version = parseObjectVersion(versionText);
    await proposeInSequence(this.store, () => {
      const view = this.store.view();
      const node = findNode(view, id, this.self.idIn(view));
      access.audit.object = `node ${node.description.hostname}`;
      requireSpecOf(node, version);
      const removal = spec.Role === 'worker' && node.manager && removalRefusal(view.managers(), node.id);
      if (removal)
        throw new EnxameError(
          'failed-precondition',
          `rpc error: code = FailedPrecondition desc = ${removal}`,
        );
      const promotion =
        spec.Role === 'manager' && node.spec.Role !== 'manager' && managerRefusal(view, node.description);
      if (promotion) throw new EnxameError('failed-precondition', promotion);
      return [{ op: 'patch', table: 'nodes', id: node.id, fields: { spec }, ifVersion: node.version }];
    });
  }

  @Delete(':id')
  @Permission('admin')
  @HttpCode(200)
  async remove(
    @Caller() access: Access,
    @Param('id') id: string,
    @Query() query: Record<string, string>,
  ): Promise<void> {
    const force = queryFlag(new URLSearchParams(query), 'force');
    const find = () => findNode(this.store.view(), id, this.self.idIn(this.store.view()));
    let node = find();
    access.audit.object = `node ${node.description.hostname}`;
    // Wait for a demotion to finish: `docker node demote` returns before the node has left Raft, and is often followed
    // at once by `docker node rm`.
    for (let looks = 0; node.manager && node.spec.Role === 'worker' && looks < demotion.looks; looks++) {
      await sleep(demotion.everyMs);
      node = find();
    }
    if (node.manager !== undefined) {
      throw new EnxameError(
        'failed-precondition',
        `rpc error: code = FailedPrecondition desc = node ${node.id} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal`,
      );
    }
    if (node.status.state === 'ready' && !force) {
      throw new EnxameError(
        'failed-precondition',
        `rpc error: code = FailedPrecondition desc = node ${node.id} is not down and can't be removed`,
      );
    }
    // The leader's loops then treat the node's tasks as lost, and replace them.
    await this.store.propose([{ op: 'delete', table: 'nodes', id: node.id }]);
  }

  #context(view: ClusterView): NodeContext {
    return { leaderId: this.leadership.leaderId(), wanted: view.cluster && wantedTls(view.cluster) };
  }
}
