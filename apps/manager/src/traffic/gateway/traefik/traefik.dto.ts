import { Field } from '../../../api/routing/index.js';

export class TraefikFileDto {
  @Field('string', { description: "The file's name, without its directory" }) name!: string;
  @Field('string') text!: string;
}

export class TraefikImportDto {
  @Field('string', {
    optional: true,
    description: "The name or ID of Traefik's service. By default, it is found by its image",
  })
  service?: string;
  @Field([TraefikFileDto], {
    optional: true,
    description: 'YAML, TOML and htpasswd files that are not Docker configs',
  })
  files?: TraefikFileDto[];
  @Field('boolean', { optional: true, description: 'Return the result without storing it' }) dryRun?: boolean;
  @Field('boolean', {
    optional: true,
    description: 'Store the result even if a site could lose its protection',
  })
  force?: boolean;
}

export class TraefikChangeDto {
  @Field('labels', { optional: true, description: 'Options to add or replace' }) set?: Record<string, string>;
  @Field(['string'], { optional: true, description: 'Options to remove, with all options below them' })
  unset?: string[];
}

export class TraefikRouterDto {
  @Field('string') name!: string;
  @Field('string') rule!: string;
  @Field('string', { description: 'The service whose labels define the router' }) service!: string;
  @Field(['string'], {
    description: '`http`, `https` or both. Empty if the router has an error or only redirects to HTTPS',
  })
  schemes!: string[];
  @Field('string', { optional: true, description: 'Why the router is not served' }) error?: string;
}

export class TraefikDto {
  @Field('string', { optional: true, description: 'The service that the options were read from' })
  service?: string;
  @Field('labels', {
    description: "The options that routes depend on, named like Traefik's flags. Credentials are hidden",
  })
  options!: Record<string, string>;
  @Field([TraefikRouterDto], { description: "The routers as they are once Traefik's service is removed" })
  routers!: TraefikRouterDto[];
  @Field(['string']) warnings!: string[];
}
