// `tsswarmd --validate`: checks the settings that the daemon would otherwise check only when it uses them. It changes
// nothing, so it can run beside a running daemon.

import { remapRange } from "../../../agent/index.ts";
import { findHaproxy } from "../../../native/index.ts";
import { splitHostPort } from "../addresses/addresses.ts";
import { checkNotDockers } from "../host/claim.ts";
import { readCertificate } from "../dashboard/checks.ts";
import { groupId } from "../http/listeners/listeners.ts";
import { openTls } from "../http/listeners/tls.ts";
import type { DaemonOptions } from "./options.ts";

/** Throws a SwarmError for the first problem. */
export async function validateOptions(options: DaemonOptions): Promise<void> {
  splitHostPort(options.listenAddr, { flag: "--listen-addr" });
  splitHostPort(options.advertiseAddr, { flag: "--advertise-addr" });
  checkNotDockers(options);
  if (options.usernsRemap !== undefined) await remapRange(options.usernsRemap);
  if (options.haproxyPath !== undefined) await findHaproxy(options.haproxyPath, new AbortController().signal);
  const { group, tls } = options.api;
  if (group !== "") await groupId(group);
  if (tls !== undefined) await openTls(tls);
  if (options.dashboard?.files !== undefined) await readCertificate(options.dashboard.files);
}
