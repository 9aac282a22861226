// The services that agents call on every manager. The leader serves them. On other managers a session consists of one
// message that redirects the agent to the leader. Agent calls are never forwarded.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { ImageSourcesService } from "../../../proto/gen/blobs.ts";
import { type DispatcherService, SessionMessage } from "../../../proto/gen/dispatcher.ts";
import type { LeadershipService } from "../../../proto/gen/leadership.ts";
import type { NetworksService } from "../../../proto/gen/networks.ts";
import type { RoutersService } from "../../../proto/gen/routes.ts";
import { releaseOfVersion } from "../../../proto/model/levels.ts";
import { checkSupported } from "../../../proto/model/supported.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { rejectForwarded } from "../../../proto/rpc/forwarded.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { Dispatcher } from "../../mechanisms/dispatcher/dispatcher.ts";
import type { LeaderLocator } from "../leader/locator.ts";

export interface AgentHandlersOptions {
  readonly leadership: LeaderLocator;
  /** host:port of every manager. */
  readonly managers: () => readonly string[];
}

export function dispatcherHandlers({ leadership, managers }: AgentHandlersOptions): Handlers<DispatcherService> {
  const leader = (context: CallContext): Dispatcher => {
    rejectForwarded(context);
    const { leading } = leadership;
    if (leading !== undefined) return leading.dispatcher;
    throw new SwarmError("NotLeader", "this manager is not the leader; open a session to find the leader");
  };
  return {
    async *session(request, context) {
      rejectForwarded(context);
      checkSupported("this node", releaseOfVersion(request.description?.engineVersion ?? ""));
      await leadership.whileUnreachable(context.signal);
      const found = await leadership.leaderWait().find(context.signal);
      if (found.kind === "there") yield SessionMessage.create({ managers: managers(), leaderAddr: found.member.addr });
      else
        for await (const message of found.leading.dispatcher.handlers.session(request, context))
          yield { ...message, term: found.leading.term };
    },
    heartbeat: (request, context) => Promise.try(() => leader(context).handlers.heartbeat(request, context)),
    updateTaskStatus: (request, context) =>
      Promise.try(() => leader(context).handlers.updateTaskStatus(request, context)),
    async *assignments(request, context: CallContext) {
      yield* leader(context).handlers.assignments(request, context);
    },
    async *stream(frames, context: CallContext) {
      yield* leader(context).handlers.stream(frames, context);
    },
    async *taskFiles(request, context: CallContext) {
      yield* leader(context).handlers.taskFiles(request, context);
    },
    reportVolumes: (request, context) => Promise.try(() => leader(context).handlers.reportVolumes(request, context)),
    reportTrash: (request, context) => Promise.try(() => leader(context).handlers.reportTrash(request, context)),
    reportHostPaths: (request, context) =>
      Promise.try(() => leader(context).handlers.reportHostPaths(request, context)),
    neededVolumes: (request, context) => Promise.try(() => leader(context).handlers.neededVolumes(request, context)),
    reportVolumeJobs: (request, context) =>
      Promise.try(() => leader(context).handlers.reportVolumeJobs(request, context)),
    armVolumeLease: (request, context) => Promise.try(() => leader(context).handlers.armVolumeLease(request, context)),
    disarmVolumeLease: (request, context) =>
      Promise.try(() => leader(context).handlers.disarmVolumeLease(request, context)),
    reportHost: (request, context) => Promise.try(() => leader(context).handlers.reportHost(request, context)),
    leave: (request, context) => Promise.try(() => leader(context).handlers.leave(request, context)),
  };
}

/** Handlers for elections, which every manager serves. */
export function leadershipHandlers({
  leadership,
}: Pick<AgentHandlersOptions, "leadership">): Handlers<LeadershipService> {
  return {
    async *nextLeader({ term }, context) {
      rejectForwarded(context);
      yield { leaderAddr: (await leadership.electedAfter(term, context.signal)).addr };
    },
  };
}

/** Handlers for the network table, which only the leader serves. */
export function networksHandlers({ leadership }: Pick<AgentHandlersOptions, "leadership">): Handlers<NetworksService> {
  const leader = (context: CallContext): Dispatcher["networkHandlers"] => {
    rejectForwarded(context);
    const { leading } = leadership;
    if (leading !== undefined) return leading.dispatcher.networkHandlers;
    throw new SwarmError("NotLeader", "this manager is not the leader; open a session to find the leader");
  };
  return {
    async *table(request, context: CallContext) {
      yield* leader(context).table(request, context);
    },
    acknowledge: (request, context) => Promise.try(() => leader(context).acknowledge(request, context)),
    async *acknowledgeStream(requests, context: CallContext) {
      rejectForwarded(context);
      for await (const request of requests) await leader(context).acknowledge(request, context);
      yield {};
    },
    withdraw: (request, context) => Promise.try(() => leader(context).withdraw(request, context)),
    findAttachable: (request, context) => Promise.try(() => leader(context).findAttachable(request, context)),
    attachContainer: (request, context) => Promise.try(() => leader(context).attachContainer(request, context)),
    detachContainer: (request, context) => Promise.try(() => leader(context).detachContainer(request, context)),
  };
}

/** Handlers for routers' reports, which only the leader takes. */
export function routersHandlers({ leadership }: Pick<AgentHandlersOptions, "leadership">): Handlers<RoutersService> {
  const leader = (context: CallContext): Handlers<RoutersService> => {
    rejectForwarded(context);
    const { leading } = leadership;
    if (leading !== undefined) return leading.dispatcher.routerHandlers;
    throw new SwarmError("NotLeader", "this manager is not the leader; open a session to find the leader");
  };
  return { report: (request, context) => Promise.try(() => leader(context).report(request, context)) };
}

/** Handlers for image locations, which only the leader serves. */
export function imageSourcesHandlers({
  leadership,
}: Pick<AgentHandlersOptions, "leadership">): Handlers<ImageSourcesService> {
  const leader = (context: CallContext): Handlers<ImageSourcesService> => {
    rejectForwarded(context);
    const { leading } = leadership;
    if (leading !== undefined) return { ...leading.imageSources.handlers, ...leading.deployerImages };
    throw new SwarmError("NotLeader", "this manager is not the leader; open a session to find the leader");
  };
  return {
    tell: (request, context) => Promise.try(() => leader(context).tell(request, context)),
    find: (request, context) => Promise.try(() => leader(context).find(request, context)),
    mayRead: (request, context) => Promise.try(() => leader(context).mayRead(request, context)),
    findTag: (request, context) => Promise.try(() => leader(context).findTag(request, context)),
    listTags: (request, context) => Promise.try(() => leader(context).listTags(request, context)),
    remove: (request, context) => Promise.try(() => leader(context).remove(request, context)),
    leaseBuildSlot: (request, context) => Promise.try(() => leader(context).leaseBuildSlot(request, context)),
    trustsRegistry: (request, context) => Promise.try(() => leader(context).trustsRegistry(request, context)),
    builds: (request, context) => Promise.try(() => leader(context).builds(request, context)),
    needed: (request, context) => Promise.try(() => leader(context).needed(request, context)),
  };
}
