import { ArrayMaxSize, Matches } from 'class-validator';
import { Field, roles, type Role } from '../api/routing/index.js';

const namePattern = /^[a-zA-Z0-9][a-zA-Z0-9_.@-]{0,62}$/;
const nameRule = 'must be 1 to 63 letters, digits or "_.@-" and start with a letter or digit';
const tenYearsSeconds = 10 * 365 * 24 * 3_600;

export class CreateTokenDto {
  @Matches(namePattern, { message: nameRule }) @Field('string') name!: string;
  @Field('string', { values: roles }) role!: Role;
  @ArrayMaxSize(100)
  @Matches(namePattern, { each: true, message: nameRule })
  @Field(['string'], {
    optional: true,
    description: 'Limit the token to these stacks. Absent: the whole cluster',
  })
  stacks?: string[];
  @Field('integer', { optional: true, min: 1, max: tenYearsSeconds, description: 'Absent: never' })
  expiresInSeconds?: number;
}

export class IdentityDto {
  @Field('string', { optional: true, description: "The token's name. Absent on a node's own socket" })
  name?: string;
  @Field('string', { values: roles }) role!: Role;
  @Field(['string'], { optional: true, description: 'Absent: the whole cluster' }) stacks?: string[];
}

export class TokenDto {
  @Field('string') id!: string;
  @Field('string') name!: string;
  @Field('string', { values: roles }) role!: Role;
  @Field(['string'], { optional: true, description: 'Absent: the whole cluster' }) stacks?: string[];
  @Field('string', { description: 'RFC 3339' }) createdAt!: string;
  @Field('string', { optional: true, description: 'RFC 3339. Absent: never' }) expiresAt?: string;
}

export class TokenListDto {
  @Field([TokenDto]) items!: TokenDto[];
}

export class CreatedTokenDto extends TokenDto {
  @Field('string', { description: 'The secret. It cannot be retrieved later' }) token!: string;
  @Field('string', { description: "sha256:HEX of the cluster's CA certificate" }) caFingerprint!: string;
  @Field('string', {
    optional: true,
    description: "This manager's HTTPS API. Absent if it could not be opened",
  })
  url?: string;
  @Field(['string']) warnings!: string[];
}
