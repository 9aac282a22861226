// Opens a router's ports, on which HAProxy listens as any host process does. The rules only override the firewall's
// default: they come after the user's, and a port that the user has opened to some sources gets none.

import {
  type AllowedPorts,
  Firewalld,
  type InputRules,
  expressions,
  type loadInputRules,
  nftables,
} from "../../../native/index.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import { type Message, ofProtocol, toPort } from "../rule-helpers.ts";

const MARK = "tsswarm: routers";
/** ufw runs it after the user's rules, and empties it at each reload. */
const UFW_CHAINS = ["ufw-after-input", "ufw6-after-input"];
/** The last priority of a rich rule, which also identifies ours. */
const PRIORITY = 32_767;
const OWN_RULE = new RegExp(`^rule priority="${PRIORITY}" port port="\\d+" protocol="tcp" accept$`);

type Tools = Pick<Awaited<ReturnType<typeof loadInputRules>>, "allowedPorts">;

/** Whether the rule may be one of ours. firewalld puts rich rules with a positive priority in its "post" chains. */
function isOwn({ chain, comment }: nftables.KnownRule): boolean {
  return comment.startsWith(MARK) || /^(filter_)?IN_.*_post$/.test(chain);
}

/** Returns the ports that no rule of the user opens. */
export function unopened(ports: readonly number[], input: InputRules, { allowedPorts }: Tools): readonly number[] {
  const chains = new Map([...input.chains].map(([name, rules]) => [name, rules.filter((rule) => !isOwn(rule))]));
  const allowed = allowedPorts({ ...input, chains });
  const covers = ({ first, last, protocol = PROTOCOL_NUMBER.tcp }: AllowedPorts, port: number): boolean =>
    protocol === PROTOCOL_NUMBER.tcp && first <= port && port <= last;
  return ports.filter((port) => !allowed.some((range) => covers(range, port)));
}

/** Returns the changes that leave ufw with rules for exactly these ports. */
export function ufwMessages(ports: readonly number[], { base, chains }: InputRules): readonly Message[] {
  const chain = UFW_CHAINS.find((name) => chains.has(name));
  if (chain === undefined) return [];
  const name = { ...base, chain };
  const own = (chains.get(chain) ?? []).filter(isOwn);
  const comments = ports.map((port) => `${MARK}, port ${port}`);
  if (own.map(({ comment }) => comment).join() === comments.join()) return [];
  const accept = expressions.verdict(expressions.VERDICT.ACCEPT);
  return [
    ...own.map(({ handle }) => nftables.deleteRule(name, handle)),
    ...ports.map((port, at) =>
      nftables.addRule(name, {
        comment: comments[at] ?? MARK,
        expressions: [...ofProtocol(PROTOCOL_NUMBER.tcp), ...toPort(port), accept],
      }),
    ),
  ];
}

/** Identifies our rules in firewalld, so that it is called only when they or the ports change. */
export function ownHandles({ chains }: InputRules): string {
  return [...chains.values()]
    .flat()
    .filter(isOwn)
    .map(({ handle }) => handle.toString("hex"))
    .join();
}

/** Leaves the default zone's runtime configuration with rules for exactly these ports. */
export async function openInFirewalld(ports: readonly number[], signal: AbortSignal): Promise<void> {
  const firewalld = await Firewalld.open(signal);
  const wanted = ports.map((port) => `rule priority="${PRIORITY}" port port="${port}" protocol="tcp" accept`);
  const found = (await firewalld.call<string[]>("zone.getRichRules", "")).filter((rule) => OWN_RULE.test(rule));
  for (const rule of found) if (!wanted.includes(rule)) await firewalld.call("zone.removeRichRule", "", rule);
  for (const rule of wanted) if (!found.includes(rule)) await firewalld.call("zone.addRichRule", "", rule, 0);
}
