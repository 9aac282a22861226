// Tracks the periods in which this node lost records. They are written to Redis once it accepts writes again, so that
// readers can report them.

import { BoundedMap } from "../../proto/base/bounded-map.ts";
import type { Clock } from "../../proto/base/clock.ts";
import type { Random } from "../../proto/base/random.ts";
import type { RedisRange, Loss } from "../../proto/model/redis/sink.ts";
import { newId } from "../../proto/model/ids.ts";
import type { RedisConnection } from "./connection.ts";
import { MINUTE_MS, dayOf, expiryOf, retainedDays, streamKey } from "./keys.ts";

/** Beyond this many series, the oldest loss is not reported. */
const SERIES_MAX = 10_000;

const RECORD_LOSS = "redis.call('HSET', KEYS[1], ARGV[1], ARGV[2]) redis.call('PEXPIREAT', KEYS[1], ARGV[3])";

export interface LossPeriod extends Loss {
  readonly id: string;
  /** The series name. */
  readonly name: string;
  /** The day on which the loss was noticed. */
  readonly day: number;
  readonly isSent: boolean;
}

export class Losses {
  readonly #options: { readonly clock: Clock; readonly random: Random };
  /** The latest period of each series. */
  readonly #spells = new BoundedMap<string, LossPeriod>(SERIES_MAX);

  constructor(options: { readonly clock: Clock; readonly random: Random }, spells: readonly LossPeriod[] = []) {
    this.#options = options;
    for (const spell of spells) this.#spells.set(spell.name, spell);
  }

  get unsent(): readonly LossPeriod[] {
    return [...this.#spells.values()].filter(({ isSent }) => !isSent).toReversed();
  }

  add(name: string, loss: Loss): void {
    const { clock, random } = this.#options;
    const last = this.#spells.get(name);
    const isNew = last === undefined || (last.isSent && loss.sinceMs > last.untilMs + MINUTE_MS);
    const spell = isNew ? { ...loss, records: 0, name, id: newId(random), day: dayOf(clock.now()) } : last;
    this.#spells.set(name, {
      ...spell,
      records: spell.records + loss.records,
      sinceMs: Math.min(spell.sinceMs, loss.sinceMs),
      untilMs: Math.max(spell.untilMs, loss.untilMs),
      isSent: false,
    });
  }

  async send(connection: RedisConnection, signal: AbortSignal): Promise<void> {
    const { setting } = connection;
    for (const spell of this.unsent) {
      const { day, id, name } = spell;
      const key = `${streamKey(setting, name, day)}:lost`;
      await connection.call(
        (client) => client.eval(RECORD_LOSS, 1, key, id, textOf(spell), expiryOf(setting, day)),
        signal,
      );
      if (this.#spells.get(name) === spell) this.#spells.set(name, { ...spell, isSent: true });
    }
  }

  /** Counts the records lost in the range by all nodes. */
  async count(
    connection: RedisConnection,
    range: RedisRange & { readonly name: string },
    signal: AbortSignal,
  ): Promise<number> {
    const { setting } = connection;
    const keys = retainedDays(setting, this.#options.clock.now()).map(
      (day) => `${streamKey(setting, range.name, day)}:lost`,
    );
    const days = await connection.call((client) => Promise.all(keys.map((key) => client.hgetall(key))), signal);
    const spells = new Map(days.flatMap((day) => Object.entries(day)));
    const own = this.#spells.get(range.name);
    if (own !== undefined) spells.set(own.id, textOf(own));
    return spells.values().reduce((sum, text) => {
      const [sinceMs = 0, untilMs = 0, records = 0] = text.split(" ").map(Number);
      return sinceMs <= range.untilMs && untilMs >= range.sinceMs ? sum + records : sum;
    }, 0);
  }
}

function textOf({ records, sinceMs, untilMs }: Loss): string {
  return `${sinceMs} ${untilMs} ${records}`;
}
