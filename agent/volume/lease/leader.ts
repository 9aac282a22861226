// Sends a home's requests about its leases over the current session.

import { aborted } from "../../../proto/base/abort.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import type { DispatcherService } from "../../../proto/gen/dispatcher.ts";
import type { DisarmVolumeLeaseResponse, VolumeLeaseRequest } from "../../../proto/gen/volume-jobs.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import type { Lease, LeaseEnd, LeaseLeader } from "./types.ts";

const REPLY_MS_MAX = 5_000;

type Calls = Pick<Client<typeof DispatcherService>, "armVolumeLease" | "disarmVolumeLease">;

interface Session {
  readonly client: Calls;
  readonly sessionId: string;
}

export class SessionLeader implements LeaseLeader {
  readonly #isMember: () => boolean;
  #session: Session | undefined;

  constructor(isMember: () => boolean) {
    this.#isMember = isMember;
  }

  /** Uses this session until the signal aborts. */
  async run(client: Calls, sessionId: string, signal: AbortSignal): Promise<void> {
    this.#session = { client, sessionId };
    await aborted(signal);
    this.#session = undefined;
  }

  async arm(lease: Lease, signal: AbortSignal): Promise<unknown> {
    const { client, request } = this.#prepare({ ...lease, planned: false, reason: "" });
    return client.armVolumeLease(request, { signal, timeoutMs: REPLY_MS_MAX });
  }

  /** A node that has left its cluster has no tasks, and its volumes are its own. */
  async disarm(lease: Lease & LeaseEnd, signal: AbortSignal): Promise<DisarmVolumeLeaseResponse> {
    if (!this.#isMember()) return { replaced: false };
    const { client, request } = this.#prepare(lease);
    return client.disarmVolumeLease(request, { signal, timeoutMs: REPLY_MS_MAX });
  }

  #prepare(lease: Lease & LeaseEnd): {
    readonly client: Calls;
    readonly request: VolumeLeaseRequest;
  } {
    if (this.#session === undefined) throw unavailable("the home is not connected to a leader");
    const { client, sessionId } = this.#session;
    const { id: leaseId, planned, reason, standbyNodeId, volume } = lease;
    return { client, request: { sessionId, volume, leaseId, standbyNodeId, planned, reason } };
  }
}
