// Sends ICMP echo requests inside the tunnel. The other node's kernel replies, so its daemon need not be running.

import { type Socket, createSocket } from "node:dgram";
import type { NetworkWorker } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";

/** On a ping socket, the kernel fills in the checksum and the identifier, and ignores the port. */
const ECHO_REQUEST = Buffer.from([8, 0, 0, 0, 0, 0, 0, 0]);
const PORT = 1;

export class Pinger {
  readonly #socket: Socket;
  readonly #waiting = new Set<(address: string) => void>();

  private constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** `path` is where the namespace is pinned. */
  static async open(worker: NetworkWorker, path: string, onReply: (address: string) => void): Promise<Pinger> {
    await worker.act({ kind: "set", path, settings: [["net/ipv4/ping_group_range", "0\t0"]] });
    const fd = await worker.openCall({ path, protocol: "icmp", family: "v4" });
    const pinger = new Pinger(createSocket("udp4"));
    pinger.#socket
      .on("message", (_reply, { address }) => [onReply, ...pinger.#waiting].forEach((each) => each(address)))
      // An error is a ping without a reply.
      .on("error", () => undefined)
      .bind({ fd })
      .unref();
    return pinger;
  }

  send(address: string): void {
    this.#socket.send(ECHO_REQUEST, PORT, address, () => undefined);
  }

  /** Returns whether the address replied in time. */
  ping(address: string, { clock, ms }: { readonly clock: Clock; readonly ms: number }): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (isAnswered: boolean): void => {
        cancel();
        this.#waiting.delete(listen);
        resolve(isAnswered);
      };
      const listen = (from: string): void => (from === address ? end(true) : undefined);
      const cancel = clock.after(ms, () => end(false));
      this.#waiting.add(listen);
      this.send(address);
    });
  }

  close(): void {
    this.#socket.close();
  }
}
