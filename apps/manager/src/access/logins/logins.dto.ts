import { ArrayMaxSize, Matches } from 'class-validator';
import { Field, roles, type Role } from '../../api/routing/index.js';
import { namePattern, nameRule } from '../tokens/token.dto.js';

const optional = true;

export class SetLoginProviderDto {
  @Field('string', { description: "The provider's issuer URL" }) issuer!: string;
  @Field('string') clientId!: string;
  @Field('string', { optional, description: 'Omit it for a public client' }) clientSecret?: string;
  @Field('string', { description: "The dashboard's host name" }) host!: string;
  @Field('string', { optional, description: 'The scopes to ask for, separated by spaces' }) scope?: string;
  @Field('string', { optional, description: 'Default: groups' }) groupsClaim?: string;
  @Field('string', { optional, description: "The CA of the provider's certificate, in PEM format" })
  ca?: string;
}

export class RightsDto {
  @Field('string', { values: roles }) role!: Role;
  @ArrayMaxSize(100)
  @Matches(namePattern, { each: true, message: nameRule })
  @Field(['string'], { optional, description: 'Limit the tokens to these stacks' })
  stacks?: string[];
  @ArrayMaxSize(100)
  @Matches(namePattern, { each: true, message: nameRule })
  @Field(['string'], {
    optional,
    description: 'Limit the tokens to the previews of these projects, beside the stacks',
  })
  previewsOf?: string[];
}

export class SetGrantDto extends RightsDto {
  @Field('string', { description: '`group:NAME` or `user:MAIL`' }) who!: string;
}

export class GrantQueryDto {
  @Field('string') who!: string;
}

export class AddTrustRuleDto extends RightsDto {
  @Matches(namePattern, { message: nameRule }) @Field('string') name!: string;
  @Field('string') issuer!: string;
  @Field('labels', { description: "The values that a job's token must have. A ref may end in *" })
  claims!: Record<string, string>;
  @Field('string', { optional, description: "The CA of the issuer's certificate, in PEM format" })
  ca?: string;
}

export class GrantDto {
  @Field('string') who!: string;
  @Field('string', { values: roles }) role!: Role;
  @Field(['string'], { optional }) stacks?: string[];
}

export class TrustRuleDto {
  @Field('string') name!: string;
  @Field('string') issuer!: string;
  @Field('labels') claims!: Record<string, string>;
  @Field('string', { values: roles }) role!: Role;
  @Field(['string'], { optional }) stacks?: string[];
}

export class LoginsDto {
  @Field('string', { optional, description: 'Omitted if people have no provider' }) issuer?: string;
  @Field('string', { optional }) clientId?: string;
  @Field('string', { optional }) host?: string;
  @Field([GrantDto]) grants!: GrantDto[];
  @Field([TrustRuleDto]) rules!: TrustRuleDto[];
  @Field('string', { description: "The audience that a job's token needs" }) audience!: string;
  @Field('string') caFingerprint!: string;
  @Field('string', { optional, description: "The URL of this manager's HTTPS API" }) url?: string;
}
