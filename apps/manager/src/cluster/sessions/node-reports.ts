/** Passes features' reports from the nodes to their subscribers on the leader. Reports are never stored or resent. */
import { invalidArgument, type NodeId, type ReportKind } from '#libs/model';

/** `body` is whatever the node sent, so check it. An error that the listener throws ends the node's session. */
export type ReportListener = (nodeId: NodeId, body: unknown) => void;

export class NodeReports {
  readonly #listeners = new Map<string, Set<ReportListener>>();

  /** Returns a function that ends the subscription. */
  subscribe(kind: ReportKind, listener: ReportListener): () => void {
    const listeners = this.#listeners.get(kind) ?? new Set();
    this.#listeners.set(kind, listeners.add(listener));
    return () => void listeners.delete(listener);
  }

  /** Unknown kinds are ignored: the node may be newer than the leader. */
  receive(nodeId: NodeId, report: { kind: string; body: Buffer }): void {
    const listeners = this.#listeners.get(report.kind);
    if (listeners === undefined) return;
    let body: unknown;
    try {
      body = JSON.parse(report.body.toString('utf8'));
    } catch {
      throw invalidArgument(
        `node ${nodeId} sent a report that is not valid JSON (report type: ${report.kind})`,
      );
    }
    for (const listener of listeners) listener(nodeId, body);
  }
}
