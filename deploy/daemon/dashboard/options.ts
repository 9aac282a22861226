// The daemon's flags for serving the dashboard to a team.

import { isAbsolute } from "node:path";
import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { type ListenAddr, parseListenAddr } from "../addresses/listen-addr.ts";

const DASHBOARD_PORT = 7443;

export interface DashboardOptions {
  readonly addr: ListenAddr;
  /** The origin that browsers use. Undefined for this manager's own addresses. */
  readonly origin: string | undefined;
  /** Paths. Undefined for a certificate from the user CA. */
  readonly files: Readonly<Record<"cert" | "key", string>> | undefined;
}

export function addDashboardFlags(command: Command): Command {
  return command
    .option(
      "--dashboard-addr <address>",
      `Serve the dashboard to users on this address while the node is a manager (IP[:PORT], default port ${DASHBOARD_PORT}; off unless set)`,
    )
    .option(
      "--dashboard-url <url>",
      "URL at which browsers reach this manager's dashboard (default: its advertised address)",
    )
    .option("--dashboard-cert <path>", "TLS certificate for the dashboard (default: one from the cluster's user CA)")
    .option("--dashboard-key <path>", "TLS key for --dashboard-cert");
}

/** Undefined if the dashboard is off. Throws InvalidArgument. */
export function dashboardOptionsOf(command: Command): DashboardOptions | undefined {
  const given = command.opts<Partial<Record<`dashboard${"Addr" | "Url" | "Cert" | "Key"}`, string>>>();
  const { dashboardAddr = "", dashboardCert: cert = "", dashboardKey: key = "", dashboardUrl: url = "" } = given;
  const addr = parseListenAddr(dashboardAddr, { flag: "--dashboard-addr", port: DASHBOARD_PORT });
  if (addr === undefined) {
    if (cert + key + url === "") return undefined;
    throw invalid("--dashboard-url, --dashboard-cert and --dashboard-key need --dashboard-addr");
  }
  const origin = url === "" ? undefined : parseOrigin(url);
  if (cert + key === "") return { addr, origin, files: undefined };
  if (!isAbsolute(cert) || !isAbsolute(key))
    throw invalid("--dashboard-cert and --dashboard-key must both be set, to absolute paths");
  if (origin === undefined)
    throw invalid("--dashboard-cert needs --dashboard-url, so that links use a name that the certificate is valid for");
  return { addr, origin, files: { cert, key } };
}

function parseOrigin(text: string): string {
  const url = URL.parse(text);
  if (url?.protocol === "https:" && url.href === `${url.origin}/`) return url.origin;
  throw invalid(
    `invalid --dashboard-url "${text}": it must be https://HOST[:PORT] without a path, such as https://m1.example.com:${DASHBOARD_PORT}`,
  );
}
