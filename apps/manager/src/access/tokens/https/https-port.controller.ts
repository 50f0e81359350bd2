/** Tells this node's agent whether the HTTPS port is as it should be, for the node's health report. */
import { describeError, managerApiFault, type NodeHealth } from '#libs/model';
import { Controller, Get, Inject } from '@nestjs/common';
import { Permission } from '../../../api/routing/index.js';
import { HttpsListener } from './https-listener.js';

@Controller()
export class HttpsPortController {
  constructor(@Inject(HttpsListener) private readonly listener: HttpsListener) {}

  /** Tries the port now, so that a manager that has just started does not pass for healthy. */
  @Get(managerApiFault)
  @Permission('local')
  async apiFault(): Promise<Pick<NodeHealth, 'apiFault'>> {
    return { apiFault: await this.listener.update().then(() => undefined, describeError) };
  }
}
