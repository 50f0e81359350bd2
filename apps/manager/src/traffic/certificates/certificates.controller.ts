import { AcmeClient, checkLego } from '#libs/acme';
import {
  describeError,
  EnxameError,
  invalidArgument,
  type ClusterStore,
  type Draft,
  type IdSource,
  type NodeConfig,
} from '#libs/model';
import { constrainedCaCertificate, coversName, createCertificateRequest } from '#libs/pki';
import { Body, Controller, Delete, Get, HttpCode, Inject, Post, Put, Query } from '@nestjs/common';
import { join } from 'node:path';
import { domainToASCII } from 'node:url';
import { clockToken, configToken, idSourceToken, storeToken } from '../../api/edge/providers.js';
import { Caller, Operation, Permission, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { acmeSettingsFrom, externalAccountFrom, legoFolderOf } from './acme-settings.js';
import { planImport } from './certificate-import.js';
import { certificateStatus } from './certificate-status.js';
import {
  acmeSettingsOf,
  acmeTable,
  certificateTable,
  gatewayCaOf,
  orderTable,
  problemTable,
  type AcmeSettings,
} from './certificate-tables.js';
import {
  AcmeDto,
  GatewayCaDto,
  GatewayCaQueryDto,
  ImportCertificateDto,
  ImportedCertificateDto,
  RetriedOrdersDto,
  RetryOrdersDto,
  SetAcmeDto,
  UpdatedAcmeDto,
} from './certificates.dto.js';
import { namesAtRisk } from './known-cas.js';

const registrationMsMax = 15_000;

@Controller('enxame/v1/gateway')
export class CertificatesController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(configToken) private readonly config: NodeConfig,
  ) {}

  @Get('ca')
  @Permission('viewer', { scoped: true })
  @Operation({ summary: "Get the certificate of the cluster's gateway CA", response: GatewayCaDto })
  async getGatewayCa(@Query() { domain = [] }: GatewayCaQueryDto): Promise<GatewayCaDto> {
    const ca = gatewayCaOf(this.store.view());
    if (ca === undefined)
      throw new EnxameError(
        'not-found',
        'the gateway has no CA yet: the CA is created with the first route. To add a route, give a service the label enxame.http=HOST',
      );
    return {
      certificate: domain.length > 0 ? await constrainedCaCertificate(ca, domain) : ca.certificatePem,
    };
  }

  @Get('acme')
  @Permission('viewer')
  @Operation({
    summary: 'Show whether certificates are ordered through ACME, and from which CA',
    response: AcmeDto,
  })
  getAcme(): AcmeDto {
    const settings = acmeSettingsOf(this.store.view());
    return settings === undefined ? { enabled: false } : present(settings);
  }

  @Put('acme')
  @Permission('admin')
  @Operation({
    summary:
      "Turn on ACME or replace its settings, and retry failed certificate orders. By making this request, you accept the CA's terms of service",
    response: UpdatedAcmeDto,
  })
  async setAcme(@Caller() access: Access, @Body() body: SetAcmeDto): Promise<UpdatedAcmeDto> {
    const given = acmeSettingsFrom(body);
    access.audit.object = `ACME account ${given.email} at ${given.directory}`;
    const before = acmeSettingsOf(this.store.view());
    const external = externalAccountFrom(body);
    if (given.directory !== before?.directory && !body.replaceCertificates)
      this.#protectCertificates(given.directory);
    if (given.dns !== undefined) await this.#checkDns(given.dns);
    // Reusing the key keeps the account, with its validated names and the rate limits that it was granted.
    const { keyPem } = await createCertificateRequest(before?.keyPem);
    const settings: Draft<AcmeSettings> = { id: 'acme', ...given, keyPem, ordersPrivateNames: true };
    // The leader would register too, but registering here tells the user at once if a setting is wrong.
    const outcome = await new AcmeClient(settings, AbortSignal.timeout(registrationMsMax))
      .register(external)
      .then(
        (termsOfService) => ({ termsOfService, warnings: [] }),
        (error: unknown) => {
          // Do not save the settings: the external account's key is not stored, so the leader could not retry the
          // registration.
          if (external) throw invalidArgument(`the settings were not saved: ${describeError(error)}`);
          return { warnings: [`the settings are saved, but orders will fail: ${describeError(error)}`] };
        },
      );
    await this.store.propose([
      ...(before ? [acmeTable.delete(before.id, before.version)] : []),
      acmeTable.put(settings),
    ]);
    return { ...present(settings), ...outcome };
  }

  #protectCertificates(directory: string): void {
    const names = namesAtRisk(certificateTable.rows(this.store.view()).all(), directory, this.clock.nowMs());
    if (names.length === 0) return;
    const listed = names.slice(0, 3).join(', ') + (names.length > 3 ? ` and ${names.length - 3} more` : '');
    throw new EnxameError(
      'conflict',
      `browsers may not trust the CA at ${new URL(directory).host}, and it would replace the valid certificates of ${listed}`,
    );
  }

  async #checkDns(dns: NonNullable<AcmeSettings['dns']>): Promise<void> {
    const folder = join(legoFolderOf(this.config), this.newId<never>());
    await checkLego({ dns, folder, nowMs: this.clock.nowMs() }).catch((error: unknown) => {
      throw invalidArgument(`cannot use the DNS provider ${dns.provider}: ${describeError(error)}`);
    });
  }

  @Post('acme/retry')
  @HttpCode(200)
  @Permission('admin')
  @Operation({ summary: 'Retry failed certificate orders now', response: RetriedOrdersDto })
  async retryOrders(@Caller() access: Access, @Body() body: RetryOrdersDto): Promise<RetriedOrdersDto> {
    const view = this.store.view();
    const typed = body.host?.trim().replace(/\.$/, '');
    const host = typed && (domainToASCII(typed) || typed);
    access.audit.object = `certificate orders of ${host ?? 'all host names'}`;
    if (acmeSettingsOf(view) === undefined)
      throw new EnxameError(
        'failed-precondition',
        'ACME is off. Turn it on with "enxame gateway acme --email ADDRESS"',
      );
    const failed = [...orderTable.rows(view).all()].filter(
      ({ id, error }) => error !== undefined && (host === undefined || coversName([id], host)),
    );
    if (host !== undefined && failed.length === 0) {
      const problem = problemTable.rows(view).get(host)?.error;
      if (problem !== undefined) throw new EnxameError('failed-precondition', problem);
      if (certificateStatus(view, host) === undefined)
        throw new EnxameError(
          'not-found',
          `no HTTPS route has the host name "${host}". Run "enxame routes" to list them`,
        );
    }
    const fresh = { retryAtMs: 0, failures: 0, error: undefined, failedAddresses: undefined };
    if (failed.length > 0) await this.store.propose(failed.map((order) => orderTable.patch(order, fresh)));
    return { hosts: failed.map(({ id }) => id).sort() };
  }

  @Post('certificates')
  @HttpCode(200)
  @Permission('admin')
  @Operation({
    summary: 'Import a certificate from another ACME client, to serve it until it is renewed',
    response: ImportedCertificateDto,
  })
  async importCertificate(
    @Caller() access: Access,
    @Body() { pem }: ImportCertificateDto,
  ): Promise<ImportedCertificateDto> {
    const { changes, ...result } = planImport(this.store.view(), pem, this.clock.nowMs(), this.newId);
    access.audit.object = `certificate ${result.names[0] ?? '(not imported)'}`;
    if (changes.length > 0) await this.store.propose(changes);
    return result;
  }

  @Delete('acme')
  @HttpCode(204)
  @Permission('admin')
  @Operation({
    summary: 'Turn off ACME and forget its account. Issued certificates are served until they expire',
  })
  async removeAcme(@Caller() access: Access): Promise<void> {
    access.audit.object = 'ACME account';
    const settings = acmeSettingsOf(this.store.view());
    if (settings !== undefined) await this.store.propose([acmeTable.delete(settings.id)]);
  }
}

function present({ email, directory, resolver, dns }: Draft<AcmeSettings>): AcmeDto {
  return { enabled: true, email, directory, resolver, dnsProvider: dns?.provider };
}
