/**
 * Answers `frontend.lint`, the request behind `docker build --check`. The answer has structured data, and text for
 * clients that do not know the format.
 */
import {
  checkDockerfile,
  checkRules,
  pageOfRule,
  type CheckedWith,
  type CheckWarning,
  type ImageStore,
} from '#libs/images';
import { buildkit } from '#libs/rpc';
import type { FrontendOptions } from './frontend-options.js';

export const checkRequest = 'frontend.lint';
const version = '1.0.0';

/** Returns the inputs that the checks need besides the Dockerfile. */
export function checkedWith(
  images: Pick<ImageStore, 'find'>,
  options: FrontendOptions,
  buildArgs: CheckedWith['buildArgs'] = {},
): CheckedWith {
  return {
    buildArgs,
    options: options['build-arg:BUILDKIT_DOCKERFILE_CHECK'],
    envOf: (name) => {
      const image = images.find(name);
      return image && (image.config.Env ?? []);
    },
  };
}

export function answerCheck(file: string, text: string, given: CheckedWith = {}): Record<string, string> {
  const { warnings, error } = checkDockerfile(text, given);
  const lines = text.split('\n');
  const placed = (line: number): object => ({ ranges: [{ start: { line }, end: { line } }] });
  const result = {
    warnings: warnings.map(({ rule, detail, line }) => ({
      ruleName: rule,
      description: checkRules[rule],
      url: pageOfRule(rule),
      detail,
      location: placed(line),
    })),
    sources: [{ filename: file, language: 'Dockerfile', data: Buffer.from(text).toString('base64') }],
    ...(error === undefined ? {} : { buildError: { message: error.message, location: placed(error.line) } }),
  };
  const told = warnings.map(
    ({ rule, detail, line }) =>
      `WARNING: ${rule} - ${pageOfRule(rule)}\n${detail}\n${file}:${line}\n  ${lines[line - 1] ?? ''}\n`,
  );
  return {
    'result.json': JSON.stringify(result),
    'result.txt': [...told, ...(error === undefined ? [] : [`ERROR: ${error.message}\n`])].join('\n'),
    'result.statuscode': warnings.length > 0 || error !== undefined ? '1' : '0',
    version,
  };
}

/** Converts a warning for the build's progress stream. `vertex` is the step that it belongs to. */
export function warningOf(
  { rule, detail, line }: CheckWarning,
  vertex: string,
): buildkit.control.VertexWarning {
  return buildkit.control.VertexWarning.fromPartial({
    vertex,
    level: 1,
    short: Buffer.from(`${rule}: ${detail} (line ${line})`),
    detail: [Buffer.from(checkRules[rule])],
    url: pageOfRule(rule),
  });
}
