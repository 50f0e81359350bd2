/** Answers API requests whose data is only in the leader's memory. */
import { EnxameError, errorCatalogue, managerOfNode, type ClusterStore, type ErrorCode } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { leadershipToken, storeToken, type Leadership } from '../edge/providers.js';
import { SelfNode } from '../edge/self-node.js';
import { callNode } from './ask-node.js';
import { EngineClient } from './engine-client.js';

const leaderWaitMs = 10_000;

@Injectable()
export class LeaderClient {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(leadershipToken) private readonly leadership: Leadership,
    @Inject(SelfNode) private readonly self: SelfNode,
    @Inject(EngineClient) private readonly client: EngineClient,
  ) {}

  /**
   * Calls `answer` on the leader, and sends `GET path?query` to the leader on any other manager. The leader does not see the caller's
   * token: check its scope first, or put the scope into the query.
   */
  async get<Answer>(path: string, query: object, answer: () => Answer | Promise<Answer>): Promise<Answer> {
    const leader = this.leadership.leading ? undefined : this.leadership.leaderNode();
    if (leader === undefined || leader.id === this.self.idIn(this.store.view())) return answer();
    const parameters = new URLSearchParams();
    for (const [name, values] of Object.entries(query))
      for (const value of [values ?? []].flat()) parameters.append(name, String(value));
    const target = `${managerOfNode}${path}?${parameters.toString()}`;
    const { status, body } = await callNode(this.client, leader.id, target, leaderWaitMs);
    if (status === 200) return body as Answer;
    const [code = 'unavailable'] =
      Object.entries(errorCatalogue).find(([, { http }]) => http === status) ?? [];
    const message =
      (body as { message?: string } | undefined)?.message ?? `the leader returned status ${status}`;
    throw new EnxameError(code as ErrorCode, message);
  }
}
