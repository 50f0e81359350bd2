/** Prometheus' text format, version 0.0.4. Pure. */
import type { HistogramState } from '#libs/model';
export type Labels = Readonly<Record<string, string>>;
export type FamilyKind = 'counter' | 'gauge' | 'histogram';

const escapes: Readonly<Record<string, string>> = { '\\': '\\\\', '"': '\\"', '\n': '\\n' };

/** Formats labels as `{a="1",b="2"}`, or as an empty string. Call it once for all samples with the same labels. */
export function labelsText(labels: Labels): string {
  const pairs = Object.entries(labels).map(
    ([name, value]) =>
      `${name}="${value.replace(/[\\"\n]/g, (character) => escapes[character] ?? character)}"`,
  );
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

/**
 * Converts a Docker label name as cAdvisor does: `com.docker.stack.namespace` becomes `container_label_com_docker_...`.
 */
export function containerLabelName(name: string): string {
  return `container_label_${name.replace(/[^a-zA-Z0-9_]/g, '_')}`;
}

interface Family {
  kind: FamilyKind;
  /** Two items for each sample: the text after the family's name (suffix and labels), and the value. */
  samples: (string | number)[];
}

const valueBytesMax = 32;

/**
 * Collects samples from many sources and groups them by family, as the format requires. A thousand containers produce
 * 14 MB of text, nearly all of it labels. So each label set is encoded once, and copied for each sample.
 */
export class Exposition {
  readonly #families = new Map<string, Family>();

  /** `labels` is the result of `labelsText`. */
  add(kind: FamilyKind, name: string, labels: string, value: number): void {
    this.#family(kind, name).samples.push(labels, value);
  }

  /** Adds a histogram. Its sample names are the family's name with a suffix. */
  addHistogram(name: string, labels: Labels, { counts, sum, bounds }: HistogramState): void {
    const { samples } = this.#family('histogram', name);
    let total = 0;
    for (const [index, count] of counts.entries()) {
      total += count;
      const le = bounds[index] === undefined ? '+Inf' : String(bounds[index]);
      samples.push(`_bucket${labelsText({ ...labels, le })}`, total);
    }
    samples.push(`_sum${labelsText(labels)}`, sum, `_count${labelsText(labels)}`, total);
  }

  #family(kind: FamilyKind, name: string): Family {
    let family = this.#families.get(name);
    if (family === undefined) {
      family = { kind, samples: [] };
      this.#families.set(name, family);
    }
    return family;
  }

  bytes(): Buffer {
    const encoded = new Map<string, Buffer>();
    let size = 0;
    for (const [name, { samples }] of this.#families) {
      size += 2 * name.length + valueBytesMax;
      for (let i = 0; i < samples.length; i += 2) {
        const labels = samples[i] as string;
        let bytes = encoded.get(labels);
        if (bytes === undefined) {
          bytes = Buffer.from(labels);
          encoded.set(labels, bytes);
        }
        size += name.length + bytes.length + valueBytesMax;
      }
    }
    const out = Buffer.allocUnsafe(size);
    let at = 0;
    for (const [name, { kind, samples }] of this.#families) {
      at += out.write(`# TYPE ${name} ${kind}\n`, at, 'latin1');
      for (let i = 0; i < samples.length; i += 2) {
        at += out.write(name, at, 'latin1');
        const labels = encoded.get(samples[i] as string)!;
        out.set(labels, at);
        at += labels.length;
        at += out.write(` ${samples[i + 1]}\n`, at, 'latin1');
      }
    }
    return out.subarray(0, at);
  }
}
