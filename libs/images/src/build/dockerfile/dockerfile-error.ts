import { EnxameError } from '#libs/model';

/** A Dockerfile parse error, with the line number and Docker's wording. */
export class DockerfileError extends EnxameError {
  constructor(
    readonly line: number,
    rule: string,
  ) {
    super('invalid-argument', `dockerfile parse error on line ${line}: ${rule}`);
  }
}
