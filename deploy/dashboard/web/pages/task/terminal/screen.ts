// Creates the terminal emulator. This file is loaded on demand, with xterm.js.

import "@xterm/xterm/css/xterm.css";
import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import { theme } from "../../../shell/theme.ts";
import { redirectStyles } from "./styles.ts";

const SCROLLBACK_LINES = 5_000;
/** Operating system commands for window titles, links and the clipboard. */
const IGNORED_COMMANDS = [0, 1, 2, 8, 52];

export interface Screen {
  readonly terminal: Terminal;
  readonly close: () => void;
}

export function openScreen(host: HTMLElement): Screen {
  const restoreStyles = redirectStyles();
  const style = getComputedStyle(host);
  const terminal = new Terminal({
    fontFamily: style.getPropertyValue("--mono"),
    fontSize: 13,
    lineHeight: 1.2,
    minimumContrastRatio: 4.5,
    scrollback: SCROLLBACK_LINES,
  });
  for (const command of IGNORED_COMMANDS) terminal.parser.registerOscHandler(command, () => true);
  // The browser handles Shift+Tab, which moves the focus out of the terminal.
  terminal.attachCustomKeyEventHandler(({ key, shiftKey }) => !(key === "Tab" && shiftKey));

  const applyTheme = (): void => {
    const { backgroundColor: background, color: foreground } = style;
    const selectionBackground = "#7d8fe066";
    terminal.options.theme = {
      background,
      foreground,
      cursor: foreground,
      cursorAccent: background,
      selectionBackground,
    };
  };
  applyTheme();
  const scheme = matchMedia("(prefers-color-scheme: dark)");
  scheme.addEventListener("change", applyTheme);
  const unsubscribe = theme.subscribe(applyTheme);

  const fit = new FitAddon();
  terminal.loadAddon(fit);
  terminal.open(host);
  fit.fit();
  const observer = new ResizeObserver(() => fit.fit());
  observer.observe(host);
  return {
    terminal,
    close: () => {
      observer.disconnect();
      unsubscribe();
      scheme.removeEventListener("change", applyTheme);
      terminal.dispose();
      restoreStyles();
    },
  };
}
