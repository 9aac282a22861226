// The receiving end of sd_notify(3): a unix datagram socket like systemd's, which Node cannot open itself.

import { check, lastErrno, errnoName, libc } from "../../../native/ffi.ts";
import { socketAddress } from "../../../native/notify.ts";

const AF_UNIX = 1;
/** SOCK_DGRAM, SOCK_CLOEXEC and SOCK_NONBLOCK. */
const TYPE = 2 | 0o2000000 | 0o4000;
const MESSAGE_BYTES_MAX = 4096;

const socket = libc<(family: number, type: number, protocol: number) => number>(
  "int socket(int family, int type, int protocol)",
);
const bind = libc<(fd: number, address: Buffer, length: number) => number>(
  "int bind(int fd, const void *address, unsigned int length)",
);
const recv = libc<(fd: number, data: Buffer, size: number, flags: number) => number>(
  "long recv(int fd, void *data, size_t size, int flags)",
);
const close = libc<(fd: number) => number>("int close(int fd)");

export class NotifySocket {
  readonly #fd: number;

  /** `name` has the format of $NOTIFY_SOCKET. */
  constructor(name: string) {
    this.#fd = check(socket(AF_UNIX, TYPE, 0), "a socket");
    const address = socketAddress(name);
    check(bind(this.#fd, address, address.length), name);
  }

  /** Returns the oldest unread message, or undefined if there is none. */
  read(): string | undefined {
    const data = Buffer.alloc(MESSAGE_BYTES_MAX);
    const length = recv(this.#fd, data, data.length, 0);
    if (length < 0 && errnoName(lastErrno()) === "EAGAIN") return undefined;
    return data.subarray(0, check(length, "reading")).toString();
  }

  close(): void {
    close(this.#fd);
  }
}
