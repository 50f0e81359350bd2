import { findPayload } from '#libs/docker-api';
import type { ClusterStore } from '#libs/model';
import { Body, Controller, HttpCode, Inject, Param, Post } from '@nestjs/common';
import { storeToken } from '../../api/edge/providers.js';
import {
  Caller,
  Field,
  Operation,
  Permission,
  requireInScope,
  type Access,
} from '../../api/routing/index.js';

export class SecretContentDto {
  @Field('string', { description: 'The data to compare with the secret, encoded in Base64' }) data!: string;
}

export class SecretComparisonDto {
  @Field('boolean', { description: "Whether the data differs from the secret's stored content" })
  changed!: boolean;
}

@Controller('enxame/v1/secrets')
export class SecretComparisonController {
  constructor(@Inject(storeToken) private readonly store: ClusterStore) {}

  /**
   * The response confirms a guess of the secret, so this needs the role that could also mount the secret and read it.
   */
  @Post(':name/compare')
  @HttpCode(200)
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: "Check whether the given data differs from a secret's content. Changes nothing",
    response: SecretComparisonDto,
  })
  compareSecret(
    @Caller() access: Access,
    @Param('name') name: string,
    @Body() { data }: SecretContentDto,
  ): SecretComparisonDto {
    const { spec } = findPayload(this.store.view(), 'secret', name);
    requireInScope(access, 'secret', spec);
    return { changed: data !== spec.Data };
  }
}
