// The shell commands with which `node add` and `system upgrade` install each package format.

/** Bodies of shell functions, which install the file `package` in the current directory and write to `log`. */
export const INSTALL_COMMANDS: Readonly<Record<"deb" | "rpm" | "archive", string>> = {
  // Automatic updates may hold dpkg's lock. This waits five minutes for them.
  deb: `
  for attempt in $(seq 60); do
    LC_ALL=C dpkg -i --force-confold package > log 2>&1 && return
    grep -q 'lock was locked' log || grep -q 'is locked by another process' log || return 1
    sleep 5
  done
  return 1`,
  // dnf waits for its own lock. Like dpkg, it needs no network here.
  rpm: `
  { ln -f package package.rpm && dnf install -y --disablerepo='*' ./package.rpm; } > log 2>&1`,
  archive: `
  { tar -xzf package --strip-components 1 && sh ./install.sh; } > log 2>&1`,
};
