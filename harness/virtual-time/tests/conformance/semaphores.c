#include <sys/sem.h>

// Each operation is an index, an amount and flags.
#define OPERATIONS(...) ((short[]){__VA_ARGS__})

CASE(semaphore_sets) {
    int set = VARIES(semget, 7, 2, IPC_CREAT | 0600);
    SHOW(semget(7, 0, 0) == set);
    CALL(semget, 7, 2, IPC_CREAT | IPC_EXCL);
    CALL(semget, 7, 3);
    CALL(semget, 8, 1);
    CALL(semget, IPC_PRIVATE, 0);
    CALL(semget, IPC_PRIVATE, -1);

    short values[2] = {3, 4};
    CALL(semctl, set, 0, SETALL, values);
    CALL(semctl, set, 1, SETVAL, 5);
    CALL(semctl, set, 1, SETVAL, -1);
    CALL(semctl, set, 2, GETVAL);
    CALL(semctl, set, 0, GETALL, values);
    SHOW(values[0] * 10 + values[1]);
    SHOW(semctl(set, 0, GETPID) == getpid());
    DIFFERS("semaphores", -EINVAL, semctl, set, 0, GETNCNT);

    CALL(semctl, set, 0, IPC_RMID);
    CALL(semctl, set, 0, IPC_RMID);
    CALL(semget, 7, 1);
}

CASE(semaphore_operations) {
    int set = semget(IPC_PRIVATE, 2, 0600);
    CALL(semop, set, OPERATIONS(0, 1, 0, 1, -1, IPC_NOWAIT), 2);
    CALL(semctl, set, 0, GETVAL);
    CALL(semop, set, OPERATIONS(0, 32767, 0, 0, 1, 0), 2);
    CALL(semop, set, OPERATIONS(2, 1, 0), 1);
    CALL(semop, set, BAD, 1);
    CALL(semop, set, buffer, 0);
    CALL(semop, set, buffer, 501);
    CALL(semtimedop, set, OPERATIONS(0, -1, 0), 1, MS(5));

    // The child raises both. Its death lowers the second again.
    int child = CHILD(RAW(SYS_semop, set, OPERATIONS(0, 1, 0, 1, 1, SEM_UNDO), 2); usleep(20000); raise(SIGKILL));
    CALL(semop, set, OPERATIONS(0, -1, 0), 1);
    CALL(semop, set, OPERATIONS(1, 0, 0), 1);
    SHOW(status_of(child));

    keep_interrupting(SA_RESTART);
    CALL(semop, set, OPERATIONS(0, -1, 0), 1);
}
