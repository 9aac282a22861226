// Distributes routers' reports within the leader. They are never stored.

import type { RouterReport } from "../../../proto/gen/routes.ts";

export type ReportListener = (nodeId: string, report: RouterReport) => void;

export interface RouterReports {
  /** Returns a function that ends the subscription. */
  subscribe(listener: ReportListener): () => void;
  /** IDs of the routers whose nodes are not down. Traffic is fully known only if each has reported recently. */
  routerIds(): readonly string[];
  /**
   * Resolves once every such router serves the certificate and challenge as stored, or after a timeout. Returns those
   * that do not.
   */
  untilCertificateServed(certificateId: string, signal: AbortSignal): Promise<readonly string[]>;
}
