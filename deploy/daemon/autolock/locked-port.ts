// Holds a locked manager's cluster port, to tell nodes and users that it is locked. It parses nothing that they send.

import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { LOCKED_ALERT } from "../../../proto/model/autolock/locked.ts";
import { Listener } from "../../../proto/rpc/listener.ts";
import { splitHostPort } from "../addresses/addresses.ts";

export interface LockedPort {
  /** Only logs a failure, because the unlock reports a port that is in use. */
  open(): Promise<void>;
  close(): void;
}

export function lockedPort(listenAddr: string, logger: Logger): LockedPort {
  const listener = new Listener((socket) => {
    socket.once("data", () => socket.end(LOCKED_ALERT)).once("end", () => socket.end());
  });
  return {
    open: async () => {
      await listener
        .listen(splitHostPort(listenAddr, { flag: "--listen-addr" }))
        .catch((error: unknown) =>
          logger.warn("cannot tell other nodes that this manager is locked", { error: errorText(error) }),
        );
    },
    close: () => {
      listener.stop();
      listener.cut();
    },
  };
}
