// Probes a node's image port, so that a firewall that drops connections can be detected for many nodes at once.

import { connect } from "node:net";
import type { Clock } from "../../../proto/base/clock.ts";

/** `addr` is host:port. A refused connection also counts as a response, because it causes no delay. */
export function probePort(
  addr: string,
  { clock, ms }: { readonly clock: Clock; readonly ms: number },
): Promise<boolean> {
  const at = addr.lastIndexOf(":");
  return new Promise((resolve) => {
    const socket = connect({ host: addr.slice(0, at).replace(/^\[|\]$/g, ""), port: Number(addr.slice(at + 1)) });
    const end = (answers: boolean): void => {
      cancel();
      socket.destroy();
      resolve(answers);
    };
    const cancel = clock.after(ms, () => end(false));
    socket.once("connect", () => end(true));
    socket.once("error", () => end(true));
  });
}
