// Reads the dashboard's certificate and checks its port, so that a mistake is reported when the daemon starts rather
// than when the node becomes a manager.

import { once } from "node:events";
import { createServer } from "node:net";
import { createSecureContext } from "node:tls";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, invalid } from "../../../proto/base/errors.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { Certificate } from "../../dashboard/team/messages.ts";
import { checkKeyPair, readPem } from "../http/listeners/tls.ts";
import type { ListenAddr } from "../addresses/listen-addr.ts";
import type { DashboardOptions } from "./options.ts";

/** The process of a daemon that was killed holds the port for a short time. */
const PORT_ATTEMPTS = 10;
const PORT_RETRY_MS = 200;

/** Throws InvalidArgument naming the flag. */
export async function readCertificate(files: NonNullable<DashboardOptions["files"]>): Promise<Certificate> {
  const cert = await readPem({ flag: "--dashboard-cert", path: files.cert, kind: "certificate" });
  const key = await readPem({ flag: "--dashboard-key", path: files.key, kind: "key" });
  checkKeyPair({ cert, key });
  try {
    // This also reads the rest of the chain.
    createSecureContext({ cert: cert.pem, key: key.pem });
  } catch (error) {
    throw invalid(`invalid --dashboard-cert ${files.cert}: ${errorText(error)}`);
  }
  return { cert: cert.pem, key: key.pem };
}

/** Throws FailedPrecondition. */
export async function checkPort(addr: ListenAddr, clock: Clock, signal: AbortSignal): Promise<void> {
  await retry({ clock, signal, delay: PORT_RETRY_MS, attemptsMax: PORT_ATTEMPTS }, async () => {
    const server = createServer((socket) => socket.destroy());
    try {
      await once(server.listen(addr), "listening");
      await once(server.close(), "close");
    } catch (cause) {
      const message = `failed to listen for the dashboard: ${errorText(cause)}; choose another --dashboard-addr`;
      throw new SwarmError("FailedPrecondition", message, { cause });
    }
  });
}
