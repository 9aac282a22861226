// Names the clients of the Docker API's own listeners for the audit trail. This is not authorization: any client that
// connects there has full access.

import { execFile } from "node:child_process";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { promisify } from "node:util";
import { BoundedMap } from "../../../../proto/base/bounded-map.ts";
import { peerUser } from "../../../../native/index.ts";
import { sanitizeUserName } from "../../../../proto/rpc/caller.ts";

const LOOKUP_MS = 2_000;
const NAMES_MAX = 1_024;

export class Users {
  readonly #names = new BoundedMap<number, Promise<string>>(NAMES_MAX);

  /** Returns a name such as "root", "alice", "alice (as root)" or "deployer (certificate)". Never rejects. */
  at(socket: Socket): Promise<string> {
    return this.#find(socket).then(sanitizeUserName);
  }

  async #find(socket: Socket): Promise<string> {
    const subject = "encrypted" in socket ? (socket as TLSSocket).getPeerX509Certificate()?.subject : undefined;
    if (subject !== undefined) return `${/^CN=(.+)$/m.exec(subject)?.[1] ?? subject} (certificate)`;
    if (socket.remoteAddress !== undefined) return `somebody at ${socket.remoteAddress}`;
    const peer = peerUser(socket);
    if (peer === undefined) return "somebody";
    if (peer.uid !== 0) return this.#nameOf(peer.uid);
    return peer.loginUid === 0 ? "root" : `${await this.#nameOf(peer.loginUid)} (as root)`;
  }

  /** Uses getent, which also resolves users from a directory service. */
  #nameOf(uid: number): Promise<string> {
    const name =
      this.#names.get(uid) ??
      promisify(execFile)("getent", ["passwd", String(uid)], { timeout: LOOKUP_MS }).then(
        ({ stdout }) => stdout.slice(0, stdout.indexOf(":")),
        () => `uid ${uid}`,
      );
    this.#names.set(uid, name);
    return name;
  }
}
