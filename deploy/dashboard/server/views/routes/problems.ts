// Lists the certificates, routers and routes that need attention, worst first. Pure.

import type { Routing } from "../../../../client/queries/routes.ts";
import type { AttentionItem } from "../../../api/common.ts";
import { byText } from "../../../api/order.ts";
import { certificateInfo } from "./rows.ts";

const ITEMS_MAX = 100;
const PATH = ["routes"];

export function routeProblems({ routers, sites }: Routing): readonly AttentionItem[] {
  const failing = (subject: string, reason: string): AttentionItem => ({
    tone: "error",
    label: "Router failing",
    subject,
    reason,
    path: PATH,
  });
  // A node that is down is already among the overview's problems.
  const ofRouters = routers
    .filter(({ down, error }) => !down && error !== "")
    .map(({ error, hostname }) => failing(hostname, error));
  for (const { name, route } of sites)
    for (const { message } of route.failures.slice(0, 1))
      ofRouters.push({ ...failing(name, message), label: "Route failing" });
  if (routers.length === 0 && sites.length > 0)
    ofRouters.push({
      ...failing("", "no node is a router: check the cluster's router constraints and the nodes' versions"),
      label: "No router",
    });
  // Routes with different paths share their host's certificate.
  const ofHosts = new Map<string, AttentionItem>();
  for (const { certificate } of sites) {
    const { reason, status } = certificateInfo(certificate);
    if (status.tone !== "error" && status.tone !== "warning") continue;
    const label = `Certificate ${status.label.toLowerCase()}`;
    ofHosts.set(certificate.host, { tone: status.tone, label, subject: certificate.host, reason, path: PATH });
  }
  const bySubject = (a: AttentionItem, b: AttentionItem): number =>
    Number(b.tone === "error") - Number(a.tone === "error") || byText(a.subject, b.subject);
  return [...ofRouters.sort(bySubject), ...[...ofHosts.values()].sort(bySubject)].slice(0, ITEMS_MAX);
}
