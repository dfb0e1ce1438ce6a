"""The interpreter exits cleanly while a daemon thread runs Python code that the native module has called."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from interpreter import said

PROGRAM = """
    import _thread, gc, logging, sys, threading, time, uuid, weakref
    import greenlet, ratelimit
    from ratelimit import *

    limiter = Limiter("5/day")
    decisions, doomed = limiter.check_many(["ada"]), []
    # Free-threaded Python leaves an object's destruction to the thread that created it, unless that has ended.
    creator = threading.Thread(target=lambda: doomed.append(Limiter("5/day")))
    creator.start()
    creator.join()
    entered = _thread.allocate_lock()
    entered.acquire()

    def stay(*_, sleep=time.sleep):
        entered.release()
        while True:
            sleep(0.001)

    def stay_below(c_frames):
        list(map(stay_below, [c_frames - 1])) if c_frames else stay()

    def staying(method, *bases):
        return type("Staying", bases, {{method: stay}})

    def stay_in_a_collection(create):
        gc.collect()
        gc.callbacks.append(stay)
        kept = []
        while True:
            kept.append(create())

    class SlowExit:
        def __del__(self, sleep=time.sleep):
            sleep(0.03)  # The thread wakes during finalization.

    logging.getLogger("ratelimit").addFilter(stay)
    sys.modules["slow_exit"] = SlowExit()
    _thread.start_new_thread(lambda: {call}, ())
    print(entered.acquire(timeout=60))
"""


@pytest.mark.parametrize(
    "call",
    [
        "limiter.check_many(stay() for _ in 'a')",
        "greenlet.greenlet(limiter.check_many).switch(stay() for _ in 'a')",
        "shared('5/day', name='a', store='memory://').check_many(staying('__iter__')())",
        "limiter.check('ada', staying('__index__')())",
        "limiter.check('ada', staying('__repr__')())",
        "limiter.check(staying('__str__', uuid.UUID)(int=1))",
        "limiter.consume('ada', timeout=staying('__float__')())",
        "limiter.block('ada', seconds=staying('__float__')())",
        "limiter.check('')",
        "Limiter(stay() for _ in 'a')",
        "Limiter('5/day', name='a', path=staying('__fspath__')())",
        "Policy.fixed_window(staying('__index__')(), window_ms=1)",
        "Cluster.join(stay() for _ in 'a')",
        "decisions[staying('__index__')()]",
        "decisions == staying('__eq__')()",
        "(weakref.ref(doomed[0], stay), doomed.clear())",
        "shared('5/day', name='a', store=stay).check('ada')",
        "shared('5/day', name='a', store=redis_through(stay)).check('ada')",
        "limits(clock=stay)",
        "limiter.check_many(stay_below(100) for _ in 'a')",
        "stay_in_a_collection(lambda: limiter.check('ada'))",
        "stay_in_a_collection(lambda: limiter.peek('ada'))",
        "stay_in_a_collection(lambda: Policy('5/day'))",
        "stay_in_a_collection(ManualClock)",
        "stay_in_a_collection(lambda: limiter.policies)",
        "stay_in_a_collection(ratelimit._ratelimit._Notifier)",
    ],
)
def test_a_daemon_thread_below_the_native_module_does_not_abort_the_exit(call: str) -> None:
    assert said(PROGRAM.format(call=call)) == "True\n"


@pytest.mark.skipif(sys.platform != "linux", reason="NOT RUN: seeing a native thread end needs Linux")
def test_a_native_thread_can_still_end_with_pthread_exit() -> None:
    program = """
        import _thread, ctypes, os, time
        import ratelimit

        def work():
            ratelimit.Limiter("5/day").check_many(iter(["ada"]))
            ids.append(_thread.get_native_id())
            ctypes.CDLL(None).pthread_exit(None)

        ids = []
        _thread.start_new_thread(work, ())
        while not ids or os.path.exists(f"/proc/self/task/{ids[0]}"):
            time.sleep(0.001)
    """
    assert said(program) == ""


JOINS_AT_EXIT = """
    #include <pthread.h>
    #include <stdlib.h>
    #include <unistd.h>
    static pthread_t thread;
    static void *work(void *callback) {
        ((void (*)(void))callback)();
        for (;;) pause();
    }
    static void join(void) {
        alarm(60);
        pthread_cancel(thread);
        pthread_join(thread, NULL);
    }
    void start(void *callback) {
        pthread_create(&thread, NULL, work, callback);
        atexit(join);
    }
"""


@pytest.mark.skipif(sys.platform != "linux", reason="NOT RUN: the exit guard needs Linux")
@pytest.mark.skipif(not shutil.which("cc"), reason="NOT RUN: there is no C compiler")
def test_a_c_thread_that_has_left_the_native_module_can_be_joined_at_exit(tmp_path: Path) -> None:
    library = tmp_path / "joins.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", library], input=JOINS_AT_EXIT, text=True, check=True)
    program = f"""
        import ctypes, sys, time
        import ratelimit

        decisions = []
        callback = ctypes.CFUNCTYPE(None)(lambda: decisions.extend(ratelimit.Limiter("5/day").check_many(["ada"])))
        ctypes.CDLL({str(library)!r}).start(callback)
        while not decisions or len(sys._current_frames()) > 1:
            time.sleep(0.001)
    """
    assert said(program) == ""
