// Messages between members, and between the core and its storage in asynchronous mode. All types share one flat,
// immutable shape that maps to one wire record. Unset fields are zero or empty.

import type { Entry } from "./entry.ts";
import type { Index, RaftId, Term } from "./ids.ts";
import { isStorageThread } from "./ids.ts";
import type { SnapshotRef } from "./log-reader.ts";

/** Messages that a node sends to itself. step() accepts them only from the storage threads. */
export type LocalMessageType =
  | "hup"
  | "beat"
  | "checkQuorum"
  | "unreachable"
  | "snapStatus"
  | "storageAppend"
  | "storageAppendResp"
  | "storageApply"
  | "storageApplyResp";

export type PeerMessageType =
  | "prop"
  | "app"
  | "appResp"
  | "vote"
  | "voteResp"
  | "preVote"
  | "preVoteResp"
  | "snap"
  | "heartbeat"
  | "heartbeatResp"
  | "transferLeader"
  | "timeoutNow"
  | "forgetLeader"
  | "readIndex"
  | "readIndexResp";

export type MessageType = LocalMessageType | PeerMessageType;

export interface Message {
  readonly type: MessageType;
  readonly to: RaftId;
  readonly from: RaftId;
  /** 0 for proposals, read requests and local messages. */
  readonly term: Term;
  /**
   * app: the term of the entry before `entries`. Votes: the candidate's last term. Rejected appResp: the hint's term.
   */
  readonly logTerm: Term;
  /**
   * app: the index before `entries`. appResp: the last matching index, or the rejected one. Votes: the candidate's last
   * index.
   */
  readonly index: Index;
  readonly entries: readonly Entry[];
  readonly commit: Index;
  /** storageAppend only: the vote to store. */
  readonly vote: RaftId;
  readonly snapshot: SnapshotRef | null;
  readonly reject: boolean;
  /** Rejected appResp: the last index at which the logs may match. */
  readonly rejectHint: Index;
  /** Heartbeats and their responses: the read round. Read requests: the caller's bytes. Votes: "transfer" or empty. */
  readonly context: Uint8Array;
  /** storageAppend and storageApply: messages to deliver, in order, once the work is done. */
  readonly responses: readonly Message[];
}

const NO_BYTES = new Uint8Array(0);
const NO_ENTRIES: readonly Entry[] = [];
const NO_MESSAGES: readonly Message[] = [];

/** Creates a message, with zero values for the omitted fields. */
export function message(fields: Partial<Message> & Pick<Message, "type">): Message {
  return {
    type: fields.type,
    to: fields.to ?? 0,
    from: fields.from ?? 0,
    term: fields.term ?? 0,
    logTerm: fields.logTerm ?? 0,
    index: fields.index ?? 0,
    entries: fields.entries ?? NO_ENTRIES,
    commit: fields.commit ?? 0,
    vote: fields.vote ?? 0,
    snapshot: fields.snapshot ?? null,
    reject: fields.reject ?? false,
    rejectHint: fields.rejectHint ?? 0,
    context: fields.context ?? NO_BYTES,
    responses: fields.responses ?? NO_MESSAGES,
  };
}

const LOCAL: ReadonlySet<MessageType> = new Set<LocalMessageType>([
  "hup",
  "beat",
  "checkQuorum",
  "unreachable",
  "snapStatus",
  "storageAppend",
  "storageAppendResp",
  "storageApply",
  "storageApplyResp",
]);

const RESPONSES: ReadonlySet<MessageType> = new Set<MessageType>([
  "appResp",
  "voteResp",
  "preVoteResp",
  "heartbeatResp",
  "unreachable",
  "readIndexResp",
  "storageAppendResp",
  "storageApplyResp",
]);

export function isLocalMessage(type: MessageType): boolean {
  return LOCAL.has(type);
}

export function isResponse(type: MessageType): boolean {
  return RESPONSES.has(type);
}

/** Whether the message stays within this node. Unlike network messages, these must never be lost. */
export function isForSelf(m: Message): boolean {
  return m.from === m.to || isStorageThread(m.from) || isStorageThread(m.to);
}
