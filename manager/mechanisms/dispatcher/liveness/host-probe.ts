// Checks whether a host is up by opening a TCP connection. Both an accepted and a refused connection count, so the
// state of its daemon does not matter. No data is sent. A host behind NAT is pinged through the tunnel, because its
// router would respond in its place.

import { type Socket, connect } from "node:net";
import { abortable } from "../../../../proto/base/abort.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import type { HostAnswer, HostProbe } from "./host-watch.ts";

/** Errors that only the host itself or its firewall can cause. */
const ANSWERS: readonly string[] = ["ECONNREFUSED", "ECONNRESET"];

/** Pings a node through the tunnel. Returns whether it responded, or undefined if there is no tunnel to it. */
export type TunnelPing = (nodeId: string, timeoutMs: number) => Promise<boolean> | undefined;

export function tcpHostProbe(clock: Clock, ping?: TunnelPing): HostProbe {
  const direct = directProbe(clock);
  return async (host, options) => {
    const { behindNat, signal, timeoutMs } = options;
    const pinged = behindNat && ping?.(behindNat.nodeId, timeoutMs);
    // Without a tunnel the router's response counts, because the host behind it may still be writing to shared storage.
    if (pinged === undefined) return direct(host, options);
    return (await abortable(pinged, signal)) ? "answered" : "silent";
  };
}

function directProbe(clock: Clock): HostProbe {
  return (host, { timeoutMs, signal }) =>
    new Promise<HostAnswer>((resolve, reject) => {
      if (signal.aborted) {
        reject(signal.reason as Error);
        return;
      }
      const socket: Socket = connect({ host, port: DEFAULTS.clusterPort });
      const end = (settle: () => void): void => {
        signal.removeEventListener("abort", abort);
        cancel();
        socket.destroy();
        settle();
      };
      const abort = (): void => end(() => reject(signal.reason as Error));
      // After a stall of this process, timers fire before the sockets are polled, so the response may be waiting.
      let cancel = clock.after(timeoutMs, () => {
        cancel = clock.after(0, () => end(() => resolve("silent")));
      });
      signal.addEventListener("abort", abort, { once: true });
      socket.once("connect", () => end(() => resolve("answered")));
      socket.once("error", ({ code = "" }: NodeJS.ErrnoException) =>
        end(() => resolve(ANSWERS.includes(code) ? "answered" : "silent")),
      );
    });
}
