import { Body, Controller, Inject, Post } from '@nestjs/common';
import {
  Caller,
  Field,
  Operation,
  Permission,
  roles,
  type Access,
  type Role,
} from '../../api/routing/index.js';
import { HttpsListener } from '../tokens/https/https-listener.js';
import { dashboardPath } from './files.js';
import { Sessions } from './sessions.js';

export class CreateLoginLinkDto {
  @Field('string', { values: roles }) role!: Role;
}

export class LoginLinkDto {
  @Field('string', { description: 'The single-use login link. It works on any manager' }) url!: string;
  @Field('string', { description: "The name of the session's token, as the audit log shows it" })
  token!: string;
  @Field('string', { description: 'When the link expires, in RFC 3339 format' }) expiresAt!: string;
}

@Controller('enxame/v1/login-links')
export class DashboardController {
  constructor(
    @Inject(Sessions) private readonly sessions: Sessions,
    @Inject(HttpsListener) private readonly listener: HttpsListener,
  ) {}

  @Post()
  @Permission('admin')
  @Operation({ summary: 'Create a single-use login link for the dashboard', response: LoginLinkDto })
  async createLoginLink(
    @Caller() access: Access,
    @Body() { role }: CreateLoginLinkDto,
  ): Promise<LoginLinkDto> {
    const { name, code, expiresAtMs } = await this.sessions.createLink({ role });
    access.audit.object = `token ${name} (${role})`;
    const url = await this.listener.update();
    // A caller with a token is probably on another machine, so only local callers get the loopback URL.
    const origin = (access.token === undefined ? this.listener.loopbackUrl : undefined) ?? url;
    return {
      // Browsers do not send the fragment, so neither proxies nor link previews see or use the code.
      url: `${origin}${dashboardPath}#login=${code}`,
      token: name,
      expiresAt: new Date(expiresAtMs).toISOString(),
    };
  }
}
