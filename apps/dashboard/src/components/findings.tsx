/** A problem with its evidence and the commands that fix it. */
import type { Finding } from '#libs/api-client';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { useNodes } from '../api/cluster.js';
import { href } from '../shell/router.js';
import { Icon } from './icons.js';
import { Command, Section, type Tone } from './parts.js';

interface ProblemProps {
  tone: Tone;
  message: string;
  details: readonly string[];
  link?: { title: string; to: string };
  children?: ComponentChildren;
}

export function Problem({ tone, message, details, link, children }: ProblemProps) {
  return (
    <li class={`problem ${tone}`}>
      <Icon name={tone === 'bad' ? 'alert' : 'info'} />
      <div>
        <div class="problem-head">
          <p>{message}</p>
          {link && (
            <a href={link.to}>
              {link.title}
              <Icon name="arrow" />
            </a>
          )}
        </div>
        {details.length > 0 && <p class="evidence">{details.join('\n')}</p>}
        {children}
      </div>
    </li>
  );
}

export function LastOutput({ lines }: { lines: readonly string[] }) {
  if (lines.length === 0) return null;
  return (
    <>
      <p class="muted">Last output</p>
      <pre class="output">{lines.join('\n')}</pre>
    </>
  );
}

const shownAtFirst = 10;

export function Findings({
  findings,
  tone,
  hasLinks,
}: {
  findings: readonly Finding[];
  tone: Tone;
  hasLinks?: boolean;
}) {
  const [limit, setLimit] = useState(shownAtFirst);
  const { data: nodes } = useNodes();
  const linkOf = ({
    object,
    service,
    nodes: [name] = [],
  }: Pick<Finding, 'object' | 'service' | 'nodes'>): ProblemProps['link'] => {
    if (object.type === 'volume') return { title: 'Open volumes', to: href('volumes') };
    if (object.type === 'stack') return { title: 'Open deployments', to: href('stacks', object.name) };
    if (service !== undefined) return { title: `Open ${service}`, to: href('services', service) };
    const node = nodes?.find((each) => each.name === name);
    return node && { title: `Open ${node.name}`, to: href('nodes', node.id) };
  };
  if (findings.length === 0) return null;
  return (
    <ul class="card problems">
      {findings.slice(0, limit).map(({ key, ...finding }) => (
        <Problem key={key} tone={tone} {...finding} link={hasLinks ? linkOf(finding) : undefined}>
          <div class="fixes">
            {finding.commands.map((text) => (
              <Command key={text} text={text} />
            ))}
          </div>
        </Problem>
      ))}
      {findings.length > limit && (
        <li class="more">
          <button type="button" class="button" onClick={() => setLimit(limit + 100)}>
            Show more ({findings.length - limit})
          </button>
        </li>
      )}
    </ul>
  );
}

export const FindingsSection = ({ title, ...props }: { title: string } & Parameters<typeof Findings>[0]) =>
  props.findings.length > 0 && (
    <Section title={title}>
      <Findings {...props} />
    </Section>
  );
