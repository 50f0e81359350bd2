import { PageDto, PageQueryDto } from '../../api/routing/page.js';
import { Field, roles, type Role } from '../../api/routing/index.js';

export class AuditQueryDto extends PageQueryDto {
  @Field('string', { optional: true, description: 'Only requests made with the token of this name' })
  token?: string;
}

export class AuditEntryDto {
  @Field('string') id!: string;
  @Field('string', { description: 'When the request arrived, RFC 3339' }) time!: string;
  @Field('string', { optional: true, description: "The token's name. Absent for a node's own socket" })
  token?: string;
  @Field('string', { values: roles }) role!: Role;
  @Field('string', { optional: true, description: "The client's IP address" }) address?: string;
  @Field('string', { description: 'The manager that served the request' }) manager!: string;
  @Field('string') method!: string;
  @Field('string') path!: string;
  @Field('string', { optional: true, description: 'Such as "service shop_web"' }) object?: string;
  @Field('integer', { description: 'HTTP status; 0 if the client left before the response' }) status!: number;
  @Field('string', { optional: true, description: 'Why permission was denied' }) refusal?: string;
}

export class AuditPageDto extends PageDto {
  @Field([AuditEntryDto]) items!: AuditEntryDto[];
}
