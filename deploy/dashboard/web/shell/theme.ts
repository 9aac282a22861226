// The color theme, which follows the system until the user chooses one.

import { readStored, writeStored } from "../storage.ts";
import { Store } from "../store.ts";

const KEY = "tsswarm.theme";
const THEMES = ["system", "light", "dark"];

export const theme: Store<string> = new Store("system");
theme.subscribe((name) => (document.documentElement.dataset["theme"] = name));
theme.set(readStored(KEY) ?? "system");

export function nextTheme(): void {
  theme.set(THEMES[THEMES.indexOf(theme.get()) + 1] ?? "system");
  writeStored(KEY, theme.get());
}
