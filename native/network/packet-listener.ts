// Receives queued packets from many network namespaces without a dedicated thread. The kernel sends SIGIO when packets
// arrive, and no call here blocks.

import { check, errnoName, lastErrno, libc } from "../ffi.ts";
import { close, recv, send } from "../libc.ts";
import { decodeMessages, encodeMessage } from "./netlink-bytes.ts";
import type { NetworkWorker } from "./network.ts";
import { type QueuedPacket, acceptMessage, packetOf } from "./packet-queue.ts";

const F_SETFL = 4;
const F_SETOWN = 8;
const ASYNC_NONBLOCK = 0o20000 | 0o4000;
const POLL_IN = 1;
/** The size of struct pollfd. */
const POLL_BYTES = 8;
const RECEIVE_BYTES = 65_536;
/** The read limit per queue and round. The rest waits briefly, so that one queue cannot monopolize the thread. */
const TAKEN_MAX = 64;
const REST_MS = 5;

const fcntl = libc<(fd: number, command: number, value: number) => number>("int fcntl(int fd, int cmd, long value)");
const poll = libc<(fds: Buffer, count: number, timeoutMs: number) => number>(
  "int poll(void *fds, unsigned long count, int timeout)",
);

/** Resolves when the packet may continue. Never rejects. */
export type PacketHandler = (packet: QueuedPacket) => Promise<void> | undefined;

interface Queue {
  readonly fd: number;
  readonly number: number;
  readonly onPacket: PacketHandler;
}

export class PacketListener {
  readonly #worker: NetworkWorker;
  readonly #queues = new Set<Queue>();
  readonly #buffer = Buffer.alloc(RECEIVE_BYTES);
  readonly #onSignal = (): void => this.#take();
  #isResting = false;

  constructor(worker: NetworkWorker) {
    this.#worker = worker;
  }

  /**
   * Listens on a queue in a process's namespace until the returned function is called. Throws if the kernel lacks
   * packet queues.
   */
  async listen(
    { pid, queue: number }: { readonly pid: number; readonly queue: number },
    onPacket: PacketHandler,
  ): Promise<() => void> {
    const fd = await this.#worker.openQueue({ pid, queue: number });
    // Without a handler, SIGIO would terminate the process.
    if (this.#queues.size === 0) process.on("SIGIO", this.#onSignal);
    const queue = { fd, number, onPacket };
    this.#queues.add(queue);
    check(fcntl(fd, F_SETOWN, process.pid), "cannot enable SIGIO on a packet queue");
    check(fcntl(fd, F_SETFL, ASYNC_NONBLOCK), "cannot enable SIGIO on a packet queue");
    // Packets that arrived before this point raised no signal.
    this.#take();
    return () => {
      if (!this.#queues.delete(queue)) return;
      check(close(fd), "cannot close a packet queue");
      if (this.#queues.size === 0) process.off("SIGIO", this.#onSignal);
    };
  }

  #take(): void {
    if (this.#isResting) return;
    const queues = [...this.#queues];
    const requested = Buffer.alloc(POLL_BYTES * queues.length);
    for (const [index, { fd }] of queues.entries()) {
      requested.writeInt32LE(fd, POLL_BYTES * index);
      requested.writeInt16LE(POLL_IN, POLL_BYTES * index + 4);
    }
    poll(requested, queues.length, 0);
    const ready = queues.filter((_, index) => requested.readInt16LE(POLL_BYTES * index + 6) !== 0);
    const left = ready.filter((queue) => !this.#drain(queue));
    if (left.length === 0) return;
    this.#isResting = true;
    setTimeout(() => {
      this.#isResting = false;
      this.#take();
    }, REST_MS);
  }

  /** Returns whether the queue is now empty. */
  #drain(queue: Queue): boolean {
    for (let taken = 0; taken < TAKEN_MAX; taken += 1) {
      const length = recv(queue.fd, this.#buffer, this.#buffer.length, 0);
      if (length < 0) {
        if (errnoName(lastErrno()) === "EAGAIN") return true;
        // The socket buffer overflowed. The senders will retransmit the dropped packets.
        continue;
      }
      for (const message of decodeMessages(this.#buffer.subarray(0, length))) {
        const packet = packetOf(message);
        if (packet !== undefined) void this.#answer(queue, packet);
      }
    }
    return false;
  }

  async #answer(queue: Queue, packet: QueuedPacket): Promise<void> {
    await queue.onPacket(packet);
    if (!this.#queues.has(queue)) return;
    const message = encodeMessage(acceptMessage(queue.number, packet.id), 0);
    send(queue.fd, message, message.length, 0);
  }
}
