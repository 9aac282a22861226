// The backend of the team dashboard's route. Managers change rarely, so they are part of the configuration file.

import { isIP } from "node:net";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { DashboardTargets } from "../../../proto/gen/routes.ts";
import { DASHBOARD_MANAGER_PATH, DASHBOARD_SERVER_NAME } from "../../../proto/model/routes/dashboard.ts";
import type { RoutingTable } from "../types.ts";
import { OWN_POOL } from "./rules/resend.ts";
import { type Converter, UnsafeEntry, checked, checkedPort, perEntry } from "./tokens.ts";

export const DASHBOARD_BACKEND = "dashboard";
export const DASHBOARD_FILES = { client: "dashboard-client.pem", ca: "dashboard-ca.pem" } as const;

/** The prefix keeps other hosts of the domain from setting it. */
const COOKIE = "__Host-tsswarm-manager";
/** Longer than a sign-in. */
const COOKIE_S = 86_400;
const TLS = [
  `ssl verify required ca-file ${DASHBOARD_FILES.ca} crt ${DASHBOARD_FILES.client}`,
  `sni str(${DASHBOARD_SERVER_NAME}) verifyhost ${DASHBOARD_SERVER_NAME}`,
].join(" ");
/**
 * The hash would send every retry to the same manager. So one failed connection takes a manager out, until it completes
 * a TLS handshake again. The others are hardly checked, because each check costs their daemons time.
 */
const CHECKS = [
  "observe layer4 error-limit 1 on-error mark-down",
  `check check-sni ${DASHBOARD_SERVER_NAME} inter 1h fastinter 1s downinter 1s rise 1`,
];

export interface DashboardBackend {
  readonly lines: readonly string[];
  /** Content by file name. */
  readonly files: Readonly<Record<string, string>>;
}

export const dashboardBackend: Converter<DashboardTargets, DashboardBackend> = perEntry(
  ({ caPem, clientPem, managers }) => {
    const nodeId = `%[path,bytes(${DASHBOARD_MANAGER_PATH.length})]`;
    const cookie = `${COOKIE}=${nodeId}; Path=/; Max-Age=${COOKIE_S}; Secure; HttpOnly; SameSite=Lax`;
    const options = [OWN_POOL, TLS, ...(managers.length > 1 ? CHECKS : [])].join(" ");
    return {
      files: { [DASHBOARD_FILES.client]: clientPem, [DASHBOARD_FILES.ca]: caPem },
      lines: [
        // New keys must change the configuration, so that HAProxy reloads.
        `# keys ${sha256Hex(caPem + clientPem).slice(0, 16)}`,
        `acl sign_in path_reg '^${DASHBOARD_MANAGER_PATH}[a-z0-9]{1,64}$'`,
        `http-request return status 302 hdr location / hdr cache-control no-store hdr set-cookie "${cookie}" if sign_in`,
        `cookie ${COOKIE}`,
        // A manager that has failed a check may be back already, and no other knows the sign-in.
        "option persist",
        // Without the cookie, a page and its scripts must still come from one manager, because versions can differ.
        "balance source",
        "hash-type consistent",
        "timeout check 2s",
        ...managers.map((manager) => {
          const id = checked("id", manager.nodeId);
          return `server ${id} ${addressOf(manager)} init-addr libc,none cookie ${id} ${options}`;
        }),
      ],
    };
  },
);

/** Undefined if the dashboard has no route, or one that cannot be served. */
export function dashboardOf(table: Pick<RoutingTable, "routes">): DashboardBackend | undefined {
  const targets = table.routes.values().find(({ dashboard }) => dashboard !== undefined)?.dashboard;
  const backend = targets && dashboardBackend(targets);
  return backend instanceof UnsafeEntry ? undefined : backend;
}

function addressOf({ host, port }: DashboardTargets["managers"][number]): string {
  const isPlainIp = isIP(host) !== 0 && !host.includes("%");
  return `${isPlainIp ? host : checked("host", host.toLowerCase())}:${checkedPort(port)}`;
}
