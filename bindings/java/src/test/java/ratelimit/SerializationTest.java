package ratelimit;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.gson.Gson;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A job queue carries a decision to a worker, which settles or refunds it. */
class SerializationTest {
    @TempDir
    Path folder;

    private interface Queue {
        Decision carry(Decision decision) throws Exception;
    }

    private static Object serialized(Object value) throws Exception {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        try (ObjectOutputStream output = new ObjectOutputStream(bytes)) {
            output.writeObject(value);
        }
        return new ObjectInputStream(new ByteArrayInputStream(bytes.toByteArray())).readObject();
    }

    private Limiter tokens(String store) {
        return Stores.withLongDeadline("sliding 9000/hour")
                .store(store, "tokens")
                .onStoreError(OnStoreError.LOCAL)
                .build();
    }

    private void expectToSurvive(Queue queue) throws Exception {
        try (Limiter producer = tokens(folder.toUri().toString());
                Limiter worker = tokens(folder.toUri().toString());
                Limiter alone = tokens("unix://" + folder.resolve("missing"))) {
            assertEquals(-3500, worker.settle("ada", queue.carry(producer.check("ada", 4000)), 500));
            assertEquals(8500, producer.remaining("ada"));
            assertEquals(2, alone.refund("ada", queue.carry(alone.check("ada", 2))));
            Decision never = producer.check("ada", 9001);
            assertEquals(never, queue.carry(never));
        }
    }

    @Test
    void aDecisionSurvivesJavaSerialization() throws Exception {
        expectToSurvive(decision -> (Decision) serialized(decision));
    }

    @Test
    void aDecisionSurvivesJackson() throws Exception {
        ObjectMapper mapper = new ObjectMapper();
        expectToSurvive(decision -> mapper.readValue(mapper.writeValueAsString(decision), Decision.class));
    }

    @Test
    void aDecisionSurvivesGson() throws Exception {
        Gson gson = new Gson();
        expectToSurvive(decision -> gson.fromJson(gson.toJson(decision), Decision.class));
    }

    @Test
    void theDecisionsOfSeveralLimitersSurviveJavaSerialization() throws Exception {
        Limiter limiter = new Limiter("sliding 9/hour");
        List<PermitRequest> requests = List.of(new PermitRequest(limiter, "ada", 5));
        Decisions held = Limiters.checkAll(requests);
        Decisions denied = Limiters.checkAll(requests);
        assertEquals(List.of(held, denied), serialized(List.of(held, denied)));
        assertEquals(5, limiter.refund("ada", ((Decisions) serialized(held)).decisions().get(0)));
    }
}
