import { ArrayMaxSize, Matches } from 'class-validator';
import { Field, roles, type Role } from '../../api/routing/index.js';

export const namePattern = /^[a-zA-Z0-9][a-zA-Z0-9_.@-]{0,62}$/;
export const nameRule = 'must be 1 to 63 letters, digits or "_.@-" and start with a letter or digit';
const tenYearsSeconds = 10 * 365 * 24 * 3_600;

export class CreateTokenDto {
  @Matches(namePattern, { message: nameRule }) @Field('string') name!: string;
  @Field('string', { values: roles }) role!: Role;
  @ArrayMaxSize(100)
  @Matches(namePattern, { each: true, message: nameRule })
  @Field(['string'], {
    optional: true,
    description: 'Limit the token to these stacks. If omitted, the token applies to the whole cluster',
  })
  stacks?: string[];
  @ArrayMaxSize(100)
  @Matches(namePattern, { each: true, message: nameRule })
  @Field(['string'], {
    optional: true,
    description:
      'Limit the token to the previews of these projects, beside its stacks. They are listed as the stack PROJECT--*',
  })
  previewsOf?: string[];
  @Field('integer', {
    optional: true,
    min: 1,
    max: tenYearsSeconds,
    description: "The token's lifetime in seconds. If omitted, the token never expires",
  })
  expiresInSeconds?: number;
}

export class IdentityDto {
  @Field('string', {
    optional: true,
    description: "The token's name. Omitted for requests on a node's local socket",
  })
  name?: string;
  @Field('string', { values: roles }) role!: Role;
  @Field(['string'], {
    optional: true,
    description: 'The stacks that access is limited to. Omitted if access covers the whole cluster',
  })
  stacks?: string[];
}

export class TokenDto {
  @Field('string') id!: string;
  @Field('string') name!: string;
  @Field('string', { values: roles }) role!: Role;
  @Field(['string'], {
    optional: true,
    description: 'The stacks that access is limited to. Omitted if access covers the whole cluster',
  })
  stacks?: string[];
  @Field('string', { description: 'When the token was created, in RFC 3339 format' }) createdAt!: string;
  @Field('string', {
    optional: true,
    description: 'When the token expires, in RFC 3339 format. Omitted if it never expires',
  })
  expiresAt?: string;
}

export class TokenListDto {
  @Field([TokenDto]) items!: TokenDto[];
}

export class CreatedTokenDto extends TokenDto {
  @Field('string', { description: "The token's secret value. It cannot be retrieved later" }) token!: string;
  @Field('string', { description: "The fingerprint of the cluster's CA certificate, as sha256:HEX" })
  caFingerprint!: string;
  @Field('string', {
    optional: true,
    description: "The URL of this manager's HTTPS API. Omitted if the HTTPS port could not be opened",
  })
  url?: string;
  @Field(['string']) warnings!: string[];
}
