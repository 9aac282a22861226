// Formats messages, entries, states and memberships as the conformance data does.

import {
  APPEND_THREAD,
  APPLY_THREAD,
  type ConfChange,
  type ConfChangeSingle,
  type ConfChangeType,
  type ConfState,
  type Entry,
  type HardState,
  type Message,
  type MessageType,
  NONE,
  type ProgressView,
  type RaftId,
  type Ready,
  type Role,
  type SnapshotRef,
  decodeConfChange,
} from "../../../manager/raft/index.ts";

const utf8 = new TextDecoder();

const MESSAGE_WORDS: Readonly<Record<MessageType, string>> = {
  hup: "MsgHup",
  beat: "MsgBeat",
  checkQuorum: "MsgCheckQuorum",
  unreachable: "MsgUnreachable",
  snapStatus: "MsgSnapStatus",
  storageAppend: "MsgStorageAppend",
  storageAppendResp: "MsgStorageAppendResp",
  storageApply: "MsgStorageApply",
  storageApplyResp: "MsgStorageApplyResp",
  prop: "MsgProp",
  app: "MsgApp",
  appResp: "MsgAppResp",
  vote: "MsgVote",
  voteResp: "MsgVoteResp",
  preVote: "MsgPreVote",
  preVoteResp: "MsgPreVoteResp",
  snap: "MsgSnap",
  heartbeat: "MsgHeartbeat",
  heartbeatResp: "MsgHeartbeatResp",
  transferLeader: "MsgTransferLeader",
  timeoutNow: "MsgTimeoutNow",
  forgetLeader: "MsgForgetLeader",
  readIndex: "MsgReadIndex",
  readIndexResp: "MsgReadIndexResp",
};

const ROLE_WORDS: Readonly<Record<Role, string>> = {
  follower: "StateFollower",
  preCandidate: "StatePreCandidate",
  candidate: "StateCandidate",
  leader: "StateLeader",
};

const PROGRESS_WORDS: Readonly<Record<ProgressView["state"], string>> = {
  probe: "StateProbe",
  replicate: "StateReplicate",
  snapshot: "StateSnapshot",
};

const ENTRY_WORDS = ["EntryNormal", "EntryConfChange", "EntryConfChangeV2"] as const;

const CHANGE_LETTERS: Readonly<Record<ConfChangeType, string>> = {
  addNode: "v",
  addLearnerNode: "l",
  removeNode: "r",
  updateNode: "u",
};

const CHANGE_WORDS: Readonly<Record<ConfChangeType, string>> = {
  addNode: "ConfChangeAddNode",
  addLearnerNode: "ConfChangeAddLearnerNode",
  removeNode: "ConfChangeRemoveNode",
  updateNode: "ConfChangeUpdateNode",
};

const TRANSITION_WORDS: Readonly<Record<ConfChange["transition"], string>> = {
  auto: "ConfChangeTransitionAuto",
  implicit: "ConfChangeTransitionJointImplicit",
  explicit: "ConfChangeTransitionJointExplicit",
};

export function formatMessageType(type: MessageType): string {
  return MESSAGE_WORDS[type];
}

export function messageTypeOf(word: string): MessageType | undefined {
  for (const [type, known] of Object.entries(MESSAGE_WORDS)) if (known === word) return type as MessageType;
  return undefined;
}

export function formatRole(role: Role): string {
  return ROLE_WORDS[role];
}

/** Formats a member id in hexadecimal, as log lines do. */
export function hex(id: RaftId): string {
  return id.toString(16);
}

export function formatTarget(id: RaftId): string {
  if (id === NONE) return "None";
  if (id === APPEND_THREAD) return "AppendThread";
  return id === APPLY_THREAD ? "ApplyThread" : hex(id);
}

export function formatProgress(p: ProgressView): string {
  let text = `${PROGRESS_WORDS[p.state]} match=${p.match} next=${p.next}`;
  if (p.isLearner) text += " learner";
  if (p.paused) text += " paused";
  if (p.pendingSnapshot > 0) text += ` pendingSnap=${p.pendingSnapshot}`;
  if (!p.recentActive) text += " inactive";
  if (p.inflightCount > 0) text += ` inflight=${p.inflightCount}${p.inflightFull ? "[full]" : ""}`;
  return text;
}

export function formatMembership(conf: ConfState): string {
  const list = (ids: readonly RaftId[]): string => `(${ids.map(hex).join(" ")})`;
  let text = `voters=${list(conf.voters)}`;
  if (conf.votersOutgoing.length > 0) text += `&&${list(conf.votersOutgoing)}`;
  if (conf.learners.length > 0) text += ` learners=${list(conf.learners)}`;
  if (conf.learnersNext.length > 0) text += ` learners_next=${list(conf.learnersNext)}`;
  if (conf.autoLeave) text += " autoleave";
  return text;
}

export function formatConfState(conf: ConfState): string {
  const list = (ids: readonly RaftId[]): string => `[${ids.join(" ")}]`;
  return (
    `Voters:${list(conf.voters)} VotersOutgoing:${list(conf.votersOutgoing)} Learners:${list(conf.learners)} ` +
    `LearnersNext:${list(conf.learnersNext)} AutoLeave:${conf.autoLeave}`
  );
}

export function formatSnapshot(snapshot: SnapshotRef): string {
  return `Index:${snapshot.index} Term:${snapshot.term} ConfState:${formatConfState(snapshot.conf)}`;
}

/** The operations in the input form of propose-conf-change: v1 l2 r3 u4. */
export function formatChanges(changes: readonly ConfChangeSingle[]): string {
  return changes.map((change) => `${CHANGE_LETTERS[change.type]}${change.nodeId}`).join(" ");
}

/** Returns the operations, or the data's error message for an invalid one. */
export function parseChanges(text: string): readonly ConfChangeSingle[] | string {
  const letters = new Map(Object.entries(CHANGE_LETTERS).map(([type, letter]) => [letter, type as ConfChangeType]));
  const changes: ConfChangeSingle[] = [];
  for (const word of text.split(/\s+/).filter((each) => each !== "")) {
    if (word.length < 2) return `unknown token ${word}`;
    const type = letters.get(word.charAt(0));
    if (type === undefined) return `unknown input: ${word}`;
    changes.push({ type, nodeId: Number(word.slice(1)) });
  }
  return changes;
}

/** Formats a complete change as log lines do. */
export function formatChangeValue(change: ConfChange): string {
  const changes = change.changes.map(({ type, nodeId }) => ` changes:{type:${CHANGE_WORDS[type]} node_id:${nodeId}}`);
  const context = change.context.length === 0 ? "" : ` context:${JSON.stringify(utf8.decode(change.context))}`;
  return `transition:${TRANSITION_WORDS[change.transition]}${changes.join("")}${context}`;
}

export function formatEntry(entry: Entry): string {
  let data: string;
  if (entry.type === 0) {
    data = ` ${JSON.stringify(utf8.decode(entry.data))}`;
  } else {
    const change = decodeConfChange(entry.type, entry.data);
    const changes = change === null ? "unreadable" : formatChanges(change.changes);
    data = changes === "" ? "" : ` ${changes}`;
  }
  return `${entry.term}/${entry.index} ${ENTRY_WORDS[entry.type]}${data}`;
}

export function formatEntries(entries: readonly Entry[]): string {
  return entries.map((entry) => `${formatEntry(entry)}\n`).join("");
}

/** Formats one message without a trailing newline. Nested lines are indented below `indent`. */
export function formatMessage(m: Message, indent = ""): string {
  let text =
    `${indent}${formatTarget(m.from)}->${formatTarget(m.to)} ${MESSAGE_WORDS[m.type]} ` +
    `Term:${m.term} Log:${m.logTerm}/${m.index}`;
  if (m.reject) text += ` Rejected (Hint: ${m.rejectHint})`;
  if (m.commit !== 0) text += ` Commit:${m.commit}`;
  if (m.vote !== 0) text += ` Vote:${m.vote}`;
  const [only] = m.entries;
  if (only !== undefined && m.entries.length === 1) {
    text += ` Entries:[${formatEntry(only)}]`;
  } else if (m.entries.length > 1) {
    text += " Entries:[";
    for (const entry of m.entries) text += `\n${indent}  ${formatEntry(entry)}`;
    text += `\n${indent}]`;
  }
  if (m.snapshot !== null) text += `\n${indent}  Snapshot: ${formatSnapshot(m.snapshot)}`;
  if (m.responses.length > 0) {
    text += " Responses:[";
    for (const response of m.responses) text += `\n${formatMessage(response, `${indent}  `)}`;
    text += `\n${indent}]`;
  }
  return text;
}

function hardStateWords(hard: HardState): string {
  return `Term:${hard.term}${hard.vote === NONE ? "" : ` Vote:${hard.vote}`} Commit:${hard.commit}`;
}

function readStateWords(ready: Ready): string {
  const words = ready.readStates.map((read) => {
    const context = utf8.decode(read.context);
    return read.kind === "ready" ? `${context}@${read.index}` : `${context} refused (${read.reason})`;
  });
  return `[${words.join(", ")}]`;
}

/** Formats a Ready with its header and a newline after every line, or as "<empty Ready>". */
export function formatReady(ready: Ready): string {
  let text = "";
  if (ready.softState !== null) {
    text += `Lead:${ready.softState.leader} State:${ROLE_WORDS[ready.softState.role]}\n`;
  }
  if (ready.hardState !== null) text += `HardState ${hardStateWords(ready.hardState)}\n`;
  if (ready.readStates.length > 0) text += `ReadStates ${readStateWords(ready)}\n`;
  if (ready.entries.length > 0) text += `Entries:\n${formatEntries(ready.entries)}`;
  if (ready.snapshot !== null) text += `Snapshot ${formatSnapshot(ready.snapshot)}\n`;
  if (ready.committedEntries.length > 0) text += `CommittedEntries:\n${formatEntries(ready.committedEntries)}`;
  if (ready.messages.length > 0) text += "Messages:\n";
  for (const m of ready.messages) text += `${formatMessage(m)}\n`;
  return text === "" ? "<empty Ready>" : `Ready MustSync=${ready.mustSync}:\n${text}`;
}
