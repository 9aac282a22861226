# The program of the tasks in everyday.test.ts. It appends a row to each of FILES when it starts and when it stops, and
# records in the journal what it found there. With the argument "run", it does so once.

access() {
  # The journal must have the order of the writes.
  until mkdir /journal/lock 2>/dev/null; do sleep 0.05; done
  for file in $FILES; do
    found=$(cat "$file" 2>/dev/null | tr '\n' ' ')
    row=$TSSWARM_TASK_ID-$1
    (echo "$row" >>"$file") 2>/dev/null || row=-
    echo "$TSSWARM_TASK_NAME $TSSWARM_NODE_HOSTNAME $1 $file $row $found"
  done >/journal/lock/lines
  cat /journal/lock/lines >>/journal/accesses
  rm -r /journal/lock
}

if [ "$1" = run ]; then
  access run
  exit
fi
# The first task of a bad release writes and then fails.
case $RELEASE in bad*) mkdir "/journal/$RELEASE" 2>/dev/null && access crash && exit 1 ;; esac
trap 'access stop; exit' TERM
access start
sleep 3600 &
wait
