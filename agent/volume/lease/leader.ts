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
  readonly signal: AbortSignal;
}

export class SessionLeader implements LeaseLeader {
  readonly #isMember: () => boolean;
  #session: Session | undefined;

  constructor(isMember: () => boolean) {
    this.#isMember = isMember;
  }

  get isConnected(): boolean {
    return this.#session !== undefined;
  }

  /** Uses this session until the signal aborts. */
  async run(client: Calls, sessionId: string, signal: AbortSignal): Promise<void> {
    this.#session = { client, sessionId, signal };
    await aborted(signal);
    this.#session = undefined;
  }

  async arm(lease: Lease, signal: AbortSignal): Promise<unknown> {
    const { client, options, request } = this.#prepare({ ...lease, planned: false, reason: "" }, signal);
    return client.armVolumeLease(request, options);
  }

  /** A node that has left its cluster has no tasks, and its volumes are its own. */
  async disarm(lease: Lease & LeaseEnd, signal: AbortSignal): Promise<DisarmVolumeLeaseResponse> {
    if (!this.#isMember()) return { replaced: false };
    const { client, options, request } = this.#prepare(lease, signal);
    return client.disarmVolumeLease(request, options);
  }

  /** A call ends with its session, so that a dead leader does not use up the time for asking the next one. */
  #prepare(
    lease: Lease & LeaseEnd,
    signal: AbortSignal,
  ): {
    readonly client: Calls;
    readonly options: { readonly signal: AbortSignal; readonly timeoutMs: number };
    readonly request: VolumeLeaseRequest;
  } {
    if (this.#session === undefined) throw unavailable("the home is not connected to a leader");
    const { client, sessionId } = this.#session;
    const { id: leaseId, planned, reason, standbyNodeId, volume } = lease;
    const options = { signal: AbortSignal.any([signal, this.#session.signal]), timeoutMs: REPLY_MS_MAX };
    return { client, options, request: { sessionId, volume, leaseId, standbyNodeId, planned, reason } };
  }
}
