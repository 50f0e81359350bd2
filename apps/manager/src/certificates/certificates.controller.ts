import { AcmeClient } from '#libs/acme';
import { describeError, EnxameError, type ClusterStore, type Draft } from '#libs/model';
import { createCertificateRequest } from '#libs/pki';
import { Body, Controller, Delete, Get, HttpCode, Inject, Put } from '@nestjs/common';
import { storeToken } from '../api/edge/providers.js';
import { Caller, Operation, Permission, type Access } from '../api/routing/index.js';
import { acmeSettingsFrom } from './acme-settings.js';
import { acmeSettingsOf, acmeTable, gatewayCaOf, type AcmeSettings } from './certificate-tables.js';
import { AcmeDto, GatewayCaDto, SetAcmeDto, UpdatedAcmeDto } from './certificates.dto.js';

const registrationMsMax = 15_000;

@Controller('enxame/v1/gateway')
export class CertificatesController {
  constructor(@Inject(storeToken) private readonly store: ClusterStore) {}

  @Get('ca')
  @Permission('viewer', { scoped: true })
  @Operation({ summary: "Get the certificate of the cluster's gateway CA", response: GatewayCaDto })
  getGatewayCa(): GatewayCaDto {
    const ca = gatewayCaOf(this.store.view());
    if (ca === undefined)
      throw new EnxameError(
        'not-found',
        'the gateway has no CA yet: the CA is created with the first route. To add a route, give a service the label enxame.http=HOST',
      );
    return { certificate: ca.certificatePem };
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
    // The same key is the same account, with the names that it has proved and the rate limits that it was granted.
    const { keyPem } = await createCertificateRequest(before?.keyPem);
    const settings = { id: 'acme' as const, ...given, keyPem };
    await this.store.propose([
      ...(before ? [acmeTable.delete(before.id, before.version)] : []),
      acmeTable.put(settings),
    ]);
    // The leader would register too, but only this tells the user at once that a setting is wrong.
    const outcome = await new AcmeClient(settings, AbortSignal.timeout(registrationMsMax)).register().then(
      (termsOfService) => ({ termsOfService, warnings: [] }),
      (error: unknown) => ({
        warnings: [`the settings are saved, but orders will fail: ${describeError(error)}`],
      }),
    );
    return { ...present(settings), ...outcome };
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
