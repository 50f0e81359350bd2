import { label, type LabelGroup } from './label.js';
import { duration, expected } from './values.js';

export interface ScaleRange {
  min: number;
  max: number;
}

const replicasMax = 10_000;
const pathLengthMax = 1_000;

export const scale = {
  title: 'Autoscaling',
  page: '../deploy/scaling.md',
  labels: {
    range: label({
      name: 'enxame.scale',
      summary: 'The minimum and maximum number of replicas. With a minimum of 0, an idle service stops.',
      parse: parseRange,
      samples: ['2..20', '0..3', '1..4', '0..1'],
    }),
    cpu: label({
      name: 'enxame.scale.cpu',
      summary:
        "Target CPU use per task, as a percentage of the task's CPU reservation. If the task has no reservation, the percentage refers to its CPU limit, or to one CPU if it has no limit either. The default applies only if you do not scale on memory, requests or a URL.",
      parse: parsePercent,
      default: '70',
      samples: ['50', '90%'],
      needs: 'enxame.scale',
    }),
    memory: label({
      name: 'enxame.scale.memory',
      summary:
        "Target memory use per task, as a percentage of the task's memory reservation. If the task has no reservation, the percentage refers to its memory limit.",
      parse: parsePercent,
      samples: ['80'],
      needs: 'enxame.scale',
    }),
    requests: label({
      name: 'enxame.scale.requests',
      summary: 'Target number of concurrent requests per task, as counted by the gateway.',
      parse: parseAmount,
      samples: ['10', '0.5'],
      needs: 'enxame.scale',
    }),
    url: label({
      name: 'enxame.scale.url',
      summary:
        'The port and path of an HTTP endpoint in your service that returns a number to scale on, such as a queue length. The number must be the total for the whole service.',
      parse: parseUrl,
      samples: [':8080/queue'],
      needs: 'enxame.scale',
    }),
    urlTarget: label({
      name: 'enxame.scale.url.target',
      summary:
        'Target value per task for the number from `enxame.scale.url`. For example, `100` runs one task for every 100 queued jobs.',
      parse: parseAmount,
      default: '1',
      samples: ['100'],
      needs: 'enxame.scale.url',
    }),
    warmUpMs: label({
      name: 'enxame.scale.warm-up',
      summary:
        "How long a new task's CPU use is ignored once the task is running. If the service's health start period is longer than the default, that period is the default.",
      parse: duration(),
      default: '30s',
      samples: ['2m', '0'],
      needs: 'enxame.scale',
    }),
    downAfterMs: label({
      name: 'enxame.scale.down-after',
      summary: 'How long to wait after the load drops before removing replicas.',
      parse: duration(),
      default: '5m',
      samples: ['1m', '0', '10s'],
      needs: 'enxame.scale',
    }),
    idleMs: label({
      name: 'enxame.scale.idle',
      summary:
        'How long the service keeps running after its last request or connection. Applies only if the minimum in `enxame.scale` is 0.',
      parse: duration({ min: '1s' }),
      default: '5m',
      samples: ['30m', '5s'],
      needs: 'enxame.scale',
    }),
  },
} satisfies LabelGroup;

function parseRange(text: string): ScaleRange {
  const match = /^(\d{1,9}) *\.\. *(\d{1,9})$/.exec(text);
  const [min, max] = [Number(match?.[1]), Number(match?.[2])];
  if (min <= max && max > 0 && max <= replicasMax) return { min, max };
  return expected(`MIN..MAX, such as 2..20. MAX must be between 1 and ${replicasMax}, and not below MIN`);
}

function parseAmount(text: string, what = 'a number above 0, such as 10'): number {
  return /^\d{1,12}(\.\d{1,6})?$/.test(text) && Number(text) > 0 ? Number(text) : expected(what);
}

function parsePercent(text: string): number {
  return parseAmount(text.replace(/%$/, '').trimEnd(), 'a percentage above 0, such as 70');
}

/** `:8080/queue`. People also write `8080/queue` and `http://localhost:8080/queue`, which mean the same. */
function parseUrl(text: string): { port: number; path: string } {
  const match = /^(?:(?:http:\/\/)?(?:localhost|127\.0\.0\.1)?:)?(\d{1,5})(\/[!-~]*)?$/.exec(
    text.replace(/^http:\/\/(localhost|127\.0\.0\.1)(?=\/|$)/, ':80'),
  );
  const [port, path] = [Number(match?.[1]), match?.[2] ?? '/'];
  return port >= 1 && port <= 65_535 && path.length <= pathLengthMax
    ? { port, path }
    : expected(
        "a port and a path, such as :8080/queue. Leave out the host name: the request always goes to the service's own tasks",
      );
}
