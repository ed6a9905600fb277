package raftmq.clients;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.tools.ToolProvider;
import org.apache.rocketmq.client.producer.DefaultMQProducer;

/**
 * Follows pages of the manual: Examples RAFTMQ PAGE... The cluster is named by NAMESRV_ADDR.
 *
 * <p>A page's first console block has the commands that prepare the cluster, its first java block has the program, and
 * its first text block has exactly what the program must print. All programs share this JVM, to save its start.
 */
public final class Examples {
    public static void main(String[] args) {
        try {
            connectOnce();
            for (int i = 1; i < args.length; i++) {
                System.out.println("   " + Path.of(args[i]).getFileName());
                follow(args[0], Files.readString(Path.of(args[i])));
            }
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    /** Loads the client's classes. On a busy machine, that takes longer than the programs' default timeout. */
    private static void connectOnce() throws Exception {
        var producer = new DefaultMQProducer("examples");
        producer.setMqClientApiTimeout(60_000);
        producer.start();
        producer.fetchPublishMessageQueues("TBW102");
        producer.shutdown();
    }

    private static void follow(String raftmq, String page) throws Exception {
        for (String line : block(page, "console").split("\n")) {
            if (line.startsWith("$ raftmq ")) {
                String[] words = line.substring(2).split(" ");
                words[0] = raftmq;
                int status = new ProcessBuilder(words).inheritIO().start().waitFor();
                require(status == 0, "this command failed: " + line);
            }
        }
        String printed = run(compile(block(page, "java")));
        String shown = block(page, "text");
        require(printed.equals(shown), "the page shows\n" + shown + "but the program printed\n" + printed);
    }

    private static Class<?> compile(String source) throws Exception {
        String name = find(source, "public class (\\w+)");
        Path folder = Files.createDirectories(Path.of("examples"));
        Path file = Files.writeString(folder.resolve(name + ".java"), source);
        int status = ToolProvider.getSystemJavaCompiler().run(null, null, null, "-proc:none", file.toString());
        require(status == 0, name + " does not compile");
        return new URLClassLoader(new URL[] {folder.toUri().toURL()}).loadClass(name);
    }

    /** Returns what the program prints. */
    private static String run(Class<?> program) throws Exception {
        var main = program.getMethod("main", String[].class);
        var task = new FutureTask<>(() -> main.invoke(null, (Object) new String[0]));
        var printed = new ByteArrayOutputStream();
        PrintStream original = System.out;
        System.setOut(new PrintStream(printed, true, UTF_8));
        try {
            new Thread(task).start();
            task.get(3, TimeUnit.MINUTES);
        } finally {
            System.setOut(original);
        }
        return printed.toString(UTF_8);
    }

    private static String block(String page, String language) {
        return find(page, "(?s)```" + language + "\n(.*?)```");
    }

    private static String find(String text, String pattern) {
        Matcher matcher = Pattern.compile(pattern).matcher(text);
        boolean found = matcher.find();
        require(found, "the page has nothing that matches " + pattern);
        return matcher.group(1);
    }

    private static void require(boolean condition, String problem) {
        if (!condition) {
            throw new IllegalStateException(problem);
        }
    }
}
