// Takes one action from its plan to its result.

import { useEffect, useRef, useState } from "preact/hooks";
import type { Action, ActionItem, Plan, Result } from "../../api/actions.ts";
import { openStream } from "../connection/calls.ts";

export interface ActionState {
  readonly stage: "editing" | "planning" | "planned" | "sending" | "accepted" | "ended";
  /** It and its plan are dropped once it is spent, because they may hold secret values. */
  readonly action?: Action | undefined;
  readonly command?: string;
  readonly plan?: Plan | undefined;
  /** The plan replaces one that was out of date when the user confirmed it. */
  readonly isReplanned?: boolean;
  readonly output?: readonly string[];
  readonly result?: Result;
}

export interface ActionControl {
  readonly state: ActionState;
  readonly plan: (action: Action) => void;
  /** Runs the planned action, once. */
  readonly run: (typedName: string) => void;
  readonly edit: () => void;
}

const NO_RESULT = { code: "Unavailable", message: "the dashboard sent no result" } as const;

export function useAction(): ActionControl {
  const [state, setState] = useState<ActionState>({ stage: "editing" });
  // Rendering is deferred, and a second click must already see the first.
  const live = useRef<{ state: ActionState; isGone: boolean; close?: () => void }>({ state, isGone: false }).current;
  const set = (next: ActionState): void => {
    setState((live.state = isSpent(next) ? { ...next, action: undefined, plan: undefined } : next));
    // Closing the stream before the change is accepted could cancel it.
    if (live.isGone && next.stage !== "sending") live.close?.();
  };
  const open = (start: ActionState, token: string, typedName = ""): void => {
    live.close?.();
    set(start);
    live.close = openStream(
      "action",
      { action: JSON.stringify(start.action), token, typedName },
      {
        onItem: (item) => set({ ...live.state, ...changeOf(item, token !== "") }),
        onEnd: (error = NO_RESULT) => {
          if (live.state.stage === "planned" || live.state.stage === "ended") return;
          set({ ...live.state, stage: "ended", result: { kind: token === "" ? "rejected" : "unknown", error } });
        },
      },
    ).close;
  };
  useEffect(() => {
    const warn = (event: Event): void => {
      if (live.state.stage === "sending") event.preventDefault();
    };
    addEventListener("beforeunload", warn);
    return () => {
      removeEventListener("beforeunload", warn);
      live.isGone = true;
      if (live.state.stage !== "sending") live.close?.();
    };
  }, []);
  return {
    state,
    plan: (action) => open({ stage: "planning", action }, ""),
    run: (typedName) => {
      const { plan, stage } = live.state;
      if (stage === "planned" && plan !== undefined) open({ ...live.state, stage: "sending" }, plan.token, typedName);
    },
    edit: () => {
      live.close?.();
      set({ stage: "editing" });
    },
  };
}

/** Whether the action may have changed something, so that it cannot be edited or planned again. */
export function isSpent({ result, stage }: ActionState): boolean {
  return stage === "accepted" || (stage === "ended" && result?.kind !== "rejected");
}

function changeOf(item: ActionItem, isRun: boolean): Partial<ActionState> {
  if (item.type === "command") return { command: item.command };
  if (item.type === "plan") return { stage: "planned", plan: item.plan, isReplanned: isRun };
  if (item.type === "progress") return { stage: item.isAccepted ? "accepted" : "sending", output: item.output };
  return { stage: "ended", result: item.result };
}
