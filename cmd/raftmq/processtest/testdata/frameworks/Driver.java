package shop;

import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;

/** Connects a program to frameworks_test.go, which writes the bodies to send and reads what has happened to them. */
final class Driver {
    static final String GATEWAY = System.getenv("GATEWAY");
    static final String SECRET_KEY = System.getenv("SECRET_KEY");

    private static final Set<String> failedOnce = ConcurrentHashMap.newKeySet();

    interface Sender {
        void send(String body) throws Exception;
    }

    /** Runs the program of the given name. An uncaught exception in any thread ends the process. */
    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        Sender sender = (Sender) Class.forName("shop." + args[0]).getDeclaredMethod("start").invoke(null);
        Scanner input = new Scanner(System.in);
        while (input.hasNextLine()) {
            String body = input.nextLine();
            try {
                sender.send(body);
                System.out.println("sent " + body);
            } catch (Exception e) {
                e.printStackTrace();
                System.out.println("failed " + body);
            }
        }
        Runtime.getRuntime().halt(0);
    }

    static AclClientRPCHook credentials() {
        return new AclClientRPCHook(new SessionCredentials("shop", SECRET_KEY));
    }

    /** Reports a delivery. The first delivery of the body "fails-once" to each listener throws instead. */
    static void listen(String listener, String body) {
        if (body.equals("fails-once")) {
            boolean first = failedOnce.add(listener);
            if (first) {
                throw new IllegalStateException("the listener fails on purpose");
            }
        }
        System.out.println(listener + " got " + body);
    }

    static void require(boolean condition, String failure) {
        if (!condition) {
            throw new AssertionError(failure);
        }
    }
}
