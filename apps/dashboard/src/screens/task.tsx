import { useNodeNames, useServices } from '../api/cluster.js';
import { useLivePath } from '../api/live.js';
import { refusalFor } from '../api/session.js';
import { RangeChoice, UsageCharts, useHistory } from '../components/charts.js';
import { Problem } from '../components/findings.js';
import { Empty, Inspect, Missing, Page, Section, Tabs, Time } from '../components/parts.js';
import { shellRefusal, taskState } from '../components/tasks.js';
import { sentence, shortImage } from '../format.js';
import { LogView } from '../logs/log-view.js';
import { href } from '../shell/router.js';
import { ShellView } from '../terminal/shell-view.js';
import type { TaskSummary } from '#libs/api-client';
import { useRef } from 'preact/hooks';

interface DockerTask {
  ID: string;
  ServiceID: string;
  NodeID?: string;
  Slot?: number;
  DesiredState: TaskSummary['desiredState'];
  Spec: { ContainerSpec?: { Image: string } };
  Status: {
    State: TaskSummary['state'];
    Timestamp: string;
    Err?: string;
    ContainerStatus?: { ContainerID: string };
  };
}

export function TaskScreen({ id, tab }: { id: string; tab: string }) {
  const live = useLivePath<DockerTask>(`/tasks/${encodeURIComponent(id)}`);
  const { data: services } = useServices();
  const nodeNames = useNodeNames();
  const parents = [{ title: 'Services', to: href('services') }];
  if (live.data === undefined)
    return (
      <Page title="Task" parents={parents}>
        <Missing {...live} />
      </Page>
    );
  const { ID, ServiceID, NodeID, Slot, DesiredState, Spec, Status } = live.data;
  const service = services?.find((each) => each.id === ServiceID)?.name;
  if (service !== undefined) parents.push({ title: service, to: href('services', service) });
  const current = tab || (refusalFor('operator') ? 'charts' : 'logs');
  const summary = (
    <>
      <span>{shortImage(Spec.ContainerSpec?.Image)}</span>
      {NodeID && (
        <span>
          on <a href={href('nodes', NodeID)}>{nodeNames.get(NodeID) ?? NodeID}</a>
        </span>
      )}
      <span>
        changed <Time at={Status.Timestamp} />
      </span>
      <span class="id">{ID}</span>
    </>
  );
  const state = taskState({ state: Status.State, desiredState: DesiredState, error: Status.Err });
  return (
    <Page
      title={`${service ?? 'Task'}${Slot ? `.${Slot}` : ''}`}
      parents={parents}
      state={state}
      summary={summary}
    >
      {Status.Err && (
        <ul class="card problems">
          <Problem
            tone="bad"
            message={sentence(Status.Err)}
            details={[]}
            link={service ? { title: 'See why', to: href('services', service) } : undefined}
          />
        </ul>
      )}
      <Tabs
        current={href('tasks', id, current)}
        tabs={['logs', 'charts', 'shell', 'inspect'].map((name) => ({
          title: sentence(name),
          to: href('tasks', id, name),
        }))}
      />
      {current === 'logs' && <LogView of="tasks" id={ID} />}
      {current === 'charts' && <TaskCharts id={ID} />}
      {current === 'shell' && <TaskShell status={Status} />}
      {current === 'inspect' && <Inspect live={live} />}
    </Page>
  );
}

function TaskCharts({ id }: { id: string }) {
  const stats = useHistory('tasks', id);
  return (
    <Section
      title="Usage"
      note="recorded only while someone is viewing a task of this service"
      actions={<RangeChoice />}
    >
      <div class="charts">
        <UsageCharts stats={stats} />
      </div>
    </Section>
  );
}

function TaskShell({ status }: { status: DockerTask['Status'] }) {
  const refusal = refusalFor('deployer') ?? shellRefusal(status.State);
  // A shell's output stays on screen when its task ends.
  const wasOpen = useRef(false);
  wasOpen.current ||= !refusal;
  return wasOpen.current ? (
    <ShellView containerId={status.ContainerStatus?.ContainerID ?? ''} />
  ) : (
    <Empty icon="lock" title="Cannot open a shell">
      {refusal}
    </Empty>
  );
}
