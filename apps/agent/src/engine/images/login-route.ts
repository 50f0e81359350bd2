/** `POST /auth`: checks the credentials of `docker login` with the registry. */
import { validateBody, type Route } from '#libs/docker-api';
import type { ImageStore } from '#libs/images';
import { IsOptional, IsString } from 'class-validator';

export class AuthConfigDto {
  @IsOptional() @IsString() username?: string;
  @IsOptional() @IsString() password?: string;
  @IsOptional() @IsString() identitytoken?: string;
  @IsOptional() @IsString() serveraddress?: string;
}

export function loginRoute(images: Pick<ImageStore, 'checkLogin'>): Route {
  return {
    method: 'POST',
    path: '/auth',
    async handler(request, response) {
      const { serveraddress = '', ...auth } = validateBody(AuthConfigDto, (await request.json()) ?? {});
      const asked = { server: serveraddress, auth, signal: request.signal };
      response.json(200, { Status: 'Login Succeeded', IdentityToken: await images.checkLogin(asked) });
    },
  };
}
