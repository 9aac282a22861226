// Observes whether a datagram gets through the host's firewall to a UDP port that another socket has. A raw socket
// gets a copy of every packet that the input hooks accept, and its filter drops all but the expected one in the kernel.

import { addressOf, check } from "../ffi.ts";
import { close, recv, setsockopt, socket } from "../libc.ts";

const FAMILIES = { v4: 2, v6: 10 } as const;
const SOCK_RAW_NONBLOCK_CLOEXEC = 0x3 | 0x800 | 0x8_0000;
const IPPROTO_UDP = 17;
const SOL_SOCKET = 1;
const SO_ATTACH_FILTER = 26;
/** Classic BPF. Loads are relative to the X register. */
const OP = { setX: 0x01, setXToIpLength: 0xb1, load16: 0x48, load32: 0x40, jumpIfEqual: 0x15, return: 0x06 } as const;

type Instruction = readonly [code: number, operand: number, skipIfFalse?: number];

export interface ExpectedDatagram {
  readonly family: keyof typeof FAMILIES;
  readonly port: number;
  /** The first four bytes of the payload, in network order. */
  readonly nonce: number;
}

export interface UdpWatch extends Disposable {
  /** Whether the datagram has arrived since the last call that returned true. Does not block. */
  hasArrived(): boolean;
}

export function watchUdp({ family, nonce, port }: ExpectedDatagram): UdpWatch {
  const fd = check(socket(FAMILIES[family], SOCK_RAW_NONBLOCK_CLOEXEC, IPPROTO_UDP), "cannot open a raw socket");
  const hasArrived = (): boolean => recv(fd, Buffer.alloc(1), 1, 0) >= 0;
  try {
    // Only IPv4 packets start with their IP header.
    const header: Instruction = [family === "v4" ? OP.setXToIpLength : OP.setX, 0];
    attach(fd, [
      header,
      [OP.load16, 2],
      [OP.jumpIfEqual, port, 3],
      [OP.load32, 8],
      [OP.jumpIfEqual, nonce, 1],
      [OP.return, 1],
      [OP.return, 0],
    ]);
  } catch (error) {
    close(fd);
    throw error;
  }
  // Other packets may have arrived before the filter.
  while (hasArrived());
  return { hasArrived, [Symbol.dispose]: () => void close(fd) };
}

function attach(fd: number, instructions: readonly Instruction[]): void {
  // One buffer has the `sock_fprog` and its instructions, so that they stay allocated during the call.
  const bytes = Buffer.allocUnsafeSlow(16 + instructions.length * 8).fill(0);
  bytes.writeUInt16LE(instructions.length, 0);
  bytes.writeBigUInt64LE(addressOf(bytes) + 16n, 8);
  instructions.forEach(([code, operand, skip = 0], at) => {
    bytes.writeUInt16LE(code, 16 + at * 8);
    bytes.writeUInt8(skip, 19 + at * 8);
    bytes.writeUInt32LE(operand, 20 + at * 8);
  });
  check(setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, bytes, 16), "cannot attach a socket filter");
}
